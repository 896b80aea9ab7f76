import { resolve } from 'node:path';
import { StateFiles } from '@tserf/agent/experimental';
import type { AppContext } from '../../src/deploy/app/app.js';
import { type AppFiles, openAppFiles } from '../../src/deploy/create-app.js';

interface ContextOptions extends Partial<Pick<AppContext, 'log' | 'privacyElsewhere'>> {
  readonly secrets?: Record<string, string>;
  /** Whether the secrets have been committed, as by `secret set -no-restart`. */
  readonly areCommitted?: boolean;
  readonly unrecorded?: Awaited<ReturnType<AppContext['secrets']['unrecorded']>>;
}

/** Creates a context for the app `shop`. Changes to `secrets` take effect immediately. */
export function appContext(given: ContextOptions = {}): AppContext {
  const { log = { debug() {}, info() {}, warn() {}, error() {} }, secrets = {} } = given;
  return {
    name: 'shop',
    appsOnPort: () => [],
    sites: async () => [],
    privacyElsewhere: given.privacyElsewhere ?? (async () => []),
    log,
    preparations: new Map(),
    secrets: {
      missing: async () => undefined,
      unrecorded: async () => given.unrecorded,
      recordNone: async () => {},
      current: async () => ({ spec: { id: 'uncommitted', atMs: 1 }, values: secrets }),
      committed: async () =>
        given.areCommitted ? { spec: { id: 'committed', atMs: 2 }, values: secrets } : undefined,
      values: async () => secrets,
      awaitCommit: async () => {},
      areDue: async () => true,
    },
  };
}

/** Reads the state files of `shop` from a directory, as a freshly started agent would. */
export function appFiles(dir: string, warn = () => {}): Promise<AppFiles> {
  const files = new StateFiles({ warn, logError() {} });
  return openAppFiles(
    { stateFile: (name, format) => files.open(resolve(dir, name), format) },
    'shop',
  );
}
