import { existsSync, mkdirSync, readdirSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { KeptFiles, StateFiles } from '@tserf/agent/experimental';
import { testMember } from '@tserf/agent/testing';
import type { VersionSpec } from '@tserf/rollout';
import type { EngineStep } from '../../../rollout/src/host/managed-resource.js';
import { manageResource } from '../../../rollout/src/plugin/manage-resource.js';
import type { FileContent } from '../../src/config-push/file-content.js';
import { FileResource, type FileResourceHost } from '../../src/config-push/file-resource.js';
import { options as optionsSchema } from '../../src/config-push/options.js';
import { kind } from '../../src/config-push/protocol.js';
import { PushStates } from '../../src/config-push/push-states.js';
import { nodeKeyIn } from '../../src/shared/secrets/node-key.js';
import { readTree, type Texts, testDir, testStore, writeTree } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';

let store: Awaited<ReturnType<typeof testStore>>;

/** Call this in each test file. Files share this module, but a store is deleted after its file. */
export async function openStore(): Promise<void> {
  store = await testStore();
}
const { signal } = new AbortController();

export const step: EngineStep = { signal, sources: [], enter() {} };

/** Builds a spec. The paths in `texts` are relative to the resource's directory. */
export function specFor(
  resource: string,
  texts: Texts,
  given: Partial<FileContent> = {},
): VersionSpec {
  const content = { manifest: store.add(texts), isTemplate: false, overwrites: false, ...given };
  return testSpec({ resource, version: '1', content });
}

/**
 * Creates a node with these files in `/etc`. The commands in its rules can write their output to
 * the file `$LOG`.
 */
export async function testNode(
  rules: readonly object[],
  texts: Readonly<Record<string, string>> = {},
  operators?: FileResourceHost['context']['operators'],
) {
  const root = testDir();
  const etc = join(root, 'etc');
  const dir = join(root, 'data');
  for (const each of [etc, dir]) mkdirSync(each);
  writeTree(etc, texts);
  writeTree(root, { log: '' });
  const files = JSON.parse(JSON.stringify(rules).replaceAll('$LOG', join(root, 'log')));
  const self = testMember({ name: 'self' });
  const options = { ...optionsSchema.parse({ root, files }), unsigned: false };
  const services = { check: async () => undefined };
  const context = { options, operators, signal, dir, self, services };
  const members = { current: () => [self], ready: async () => {}, isStarting: false };
  const key = nodeKeyIn(dir);
  const kept = new KeptFiles({ dir }, () => {});
  let states = await openStates(dir);

  /** @throws {Error} If the node refuses the resource. */
  function open({ resource: name }: Pick<VersionSpec, 'resource'>, { isForgotten = false } = {}) {
    const host = { context, states, kept, members, key, files: store.files, specs: () => [] };
    const resource = new FileResource(name, { ...host, isForgotten: () => isForgotten });
    return manageResource(resource, kind, store);
  }

  async function accepting(spec: VersionSpec) {
    const refusal = await open(spec).refuses(spec);
    if (refusal !== undefined) throw new Error(refusal);
    return open(spec);
  }

  return {
    root,
    etc,
    key,
    open,
    files: () => readTree(etc),
    dir,
    /** The copies of the files in `/etc`, such as `a.conf/original.1`. */
    copies() {
      const copies = existsSync(join(kept.dir, etc)) ? readTree(join(kept.dir, etc)) : {};
      return Object.fromEntries(Object.entries(copies).filter(([name]) => /\.\d+$/.test(name)));
    },
    log: () => readFileSync(join(root, 'log'), 'utf8').split('\n').slice(0, -1),
    truncateState(prefix: string) {
      for (const name of readdirSync(join(dir, 'managed')))
        if (name.startsWith(prefix)) truncateSync(join(dir, 'managed', name));
    },
    async restart() {
      states = await openStates(dir);
    },
    async push(spec: VersionSpec) {
      const resource = await accepting(spec);
      await resource.prepare(spec, step);
      await resource.activate(spec, step);
      await resource.start(spec, step);
    },
    async undo(spec: VersionSpec, previous?: VersionSpec) {
      if ((await open(spec).restore(previous, step)) !== 'unchanged')
        await open(spec).start(previous, step);
    },
    dryRun: async (spec: VersionSpec) => (await accepting(spec)).preview?.(spec, step),
  };
}

export function openStates(dir: string): Promise<PushStates> {
  const files = new StateFiles({ warn() {}, logError() {} });
  return PushStates.open({
    dir,
    stateDirectory: (path, format) => files.openDirectory(path, format),
  });
}
