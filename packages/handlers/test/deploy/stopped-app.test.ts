// The real systemd units are tested in test/apps/systemd.

import type { Files, StepContext } from '@tserf/rollout';
import { afterEach, expect, test, vi } from 'vitest';
import type { AppConsole } from '../../src/deploy/app/console.js';
import { type AppOptions, optionsSchema } from '../../src/deploy/app/options.js';
import { createApp } from '../../src/deploy/create-app.js';
import { SystemdRuntime } from '../../src/deploy/supervised/systemd-runtime.js';
import { testDir } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';
import { appContext, appFiles } from './app-context.js';

afterEach(() => vi.restoreAllMocks());

const content = { manifest: 'a'.repeat(64) };

/** Opens an app that last ran version 1 with `TOKEN=old`. A newer value has been committed since. */
async function openApp({ isEmpty = true, hasFiles = true } = {}) {
  vi.spyOn(SystemdRuntime.prototype, 'isEmpty').mockResolvedValue(isEmpty);
  vi.spyOn(SystemdRuntime.prototype, 'has').mockResolvedValue(hasFiles);
  const files = await appFiles(testDir());
  await files.settings.write({
    active: {
      version: '1',
      content,
      location: { runtime: 'systemd' },
      stop_timeout: 1,
      privacy: 'private',
      shared: [],
      writable: [],
      env: {},
      secrets: { TOKEN: 'old' },
      secretsSpec: { id: 'old', atMs: 1 },
    },
    healthy: [],
  });
  const context = appContext();
  const committed = { spec: { id: 'new', atMs: 2 }, values: { TOKEN: 'new' } };
  context.secrets.committed = async () => committed;
  const { shop } = optionsSchema.parse({ apps: { shop: { run: { worker: './shop' } } } }).apps;
  return createApp(context, shop as AppOptions, files);
}

test.for([
  ['the release that was stopped', true, 'changed'],
  ['nothing if that release was deleted', false, 'added'],
] as const)('a dry run compares with %s', async ([, hasFiles, type]) => {
  const app = await openApp({ hasFiles });
  const changesSince = async (manifest?: string) => [
    { path: 'app.js', type: manifest === content.manifest ? 'changed' : 'added' },
  ];
  const step: StepContext = {
    signal: new AbortController().signal,
    sources: [],
    enter: () => {},
    fetchFiles: async () => ({ changesSince }) as unknown as Files,
  };

  const { changes } = await app.preview(
    testSpec({ resource: 'shop', version: '1', content }),
    step,
  );

  expect(changes).toEqual([{ path: 'app.js', type }]);
});

test.for([
  ['stopped', 'new'],
  ['running', 'old'],
] as const)('a command for a %s app gets the %s secret', async ([state, TOKEN]) => {
  const app = await openApp({ isEmpty: state === 'stopped' });
  const run = vi.spyOn(SystemdRuntime.prototype, 'runConsole').mockResolvedValue(0);

  await app.runConsole({} as AppConsole);

  expect(run.mock.lastCall?.[1]).toMatchObject({ version: '1', secrets: { TOKEN } });
});
