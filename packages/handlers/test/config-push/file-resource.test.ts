// @module-tag ci

import { renameSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KeptFiles } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';
import { testMember } from '@tserf/agent/testing';
import type { SerfMember } from '@tserf/core';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { EngineStep, ManagedResource } from '../../../rollout/src/host/managed-resource.js';
import { manageResource } from '../../../rollout/src/plugin/manage-resource.js';
import type { VersionSpec } from '../../../rollout/src/protocol/spec.js';
import { TestKey } from '../../../signing/test/keys.js';
import type { FileContent } from '../../src/config-push/file-content.js';
import { FileResource } from '../../src/config-push/file-resource.js';
import { options as optionsSchema } from '../../src/config-push/options.js';
import { kind } from '../../src/config-push/protocol.js';
import { TemplateMembers } from '../../src/config-push/template-members.js';
import { nodeKeyIn } from '../../src/shared/secrets/node-key.js';
import { testStore } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';
import { openStates, openStore } from './test-node.js';

await openStore();

vi.mock('node:fs/promises', async (original) => {
  const actual = await original<typeof fs>();
  return { ...actual, rename: vi.fn(actual.rename) };
});

const store = await testStore();
const path = '/app.conf.yaml';
const { signal } = new AbortController();

let root: string;
let members: SerfMember[];
beforeEach(async () => {
  root = await fs.mkdtemp(join(tmpdir(), 'tserf-file-item-'));
  members = [testMember({ name: 'self' })];
});
afterEach(() => fs.rm(root, { recursive: true }));

type Rule = Partial<NonNullable<z.input<typeof optionsSchema>['files']>[number]>;

/** Opens the resource as a freshly started agent would. */
async function open(rule: Rule = {}, more = {}, { isStarting = false } = {}) {
  const options = {
    ...optionsSchema.parse({ root, files: [{ path: '/*.yaml', ...rule }] }),
    unsigned: false,
  };
  const context = {
    options,
    signal,
    dir: join(root, 'data'),
    self: testMember({ name: 'self' }),
    members: () => members,
    services: { check: async () => undefined },
    ...more,
  };
  const resource = new FileResource(path, {
    context,
    isForgotten: () => false,
    members: Object.assign(new TemplateMembers(context, () => undefined), { isStarting }),
    files: store.files,
    states: await openStates(context.dir),
    kept: new KeptFiles(context, () => {}),
    key: nodeKeyIn(context.dir),
    specs: () => [],
  });
  return manageResource(resource, kind, store);
}

function spec(text: string, content: Partial<FileContent> = {}): VersionSpec {
  const manifest = store.add({ [path.slice(1)]: text });
  return testSpec({
    resource: path,
    version: '1',
    content: { manifest, isTemplate: false, overwrites: false, ...content },
  });
}

const step: EngineStep = { signal, sources: [], enter: () => undefined };

async function apply(resource: ManagedResource, desired: VersionSpec): Promise<void> {
  await resource.prepare(desired, step);
  await resource.activate(desired, step);
  await resource.start(desired, step);
}

const read = (name = path) => fs.readFile(join(root, name), 'utf8').catch(() => undefined);
const write = (text: string) => fs.writeFile(join(root, path), text);

test("validates a hidden draft that has the file's extension, without changing anything", async () => {
  const validate = `basename {} >> ${root}/names; grep good {}`;
  await write('old');
  const resource = await open({ validate });

  await resource.prepare(spec('good'), step);
  await expect(resource.prepare(spec('bad'), step)).rejects.toThrow("the hook 'validate' failed");

  expect(await read('names')).toMatch(/^(\.tmp-[0-9a-f]{8}\.app\.conf\.yaml\n){2}$/);
  expect(await read()).toBe('old');
  expect((await fs.readdir(root)).sort()).toEqual(['app.conf.yaml', 'names']);
});

test('a file that its service rejects is restored with its mode, and the service is reloaded', async () => {
  await write('old');
  await fs.chmod(join(root, path), 0o640);
  const resource = await open({ reload: `cat {} >> ${root}/reloads; ! grep bad {}` });

  await expect(apply(resource, spec('bad', { mode: '600' }))).rejects.toThrow('failed');
  expect(await read()).toBe('bad');
  await resource.restore(undefined, step);
  await resource.start(undefined, step);

  expect(await read()).toBe('old');
  expect(await fs.stat(join(root, path))).toMatchObject({ mode: 0o100640 });
  expect(await read('reloads')).toBe('badold');
});

test('reports that a full disk prevented the rollback, until the next push', async () => {
  const good = spec('good');
  await apply(await open(), good);
  await apply(await open(), spec('bad'));
  vi.mocked(fs.rename).mockImplementation(async (from, to) => {
    if (to === join(root, path)) throw new Error('no space left on device');
    renameSync(from, to);
  });
  await expect((await open()).restore(good, step)).rejects.toThrow('no space');
  vi.mocked(fs.rename).mockReset();

  expect(await (await open()).difference?.(good)).toContain('did not complete');

  await apply(await open(), good);
  expect([await read(), await (await open()).difference?.(good)]).toEqual(['good', undefined]);
});

test('a new file that its service rejects is removed, and the service is reloaded without it', async () => {
  const resource = await open({ reload: `echo $(cat {}). >> ${root}/reloads; ! grep broken {}` });

  await expect(apply(resource, spec('broken'))).rejects.toThrow('failed');
  await resource.restore(undefined, step);
  await resource.start(undefined, step);

  expect(await read()).toBeUndefined();
  await apply(resource, spec('new'));
  expect(await read('reloads')).toBe('broken.\n.\nnew.\n');
});

test('restores the original file after a crash during the first replacement', async () => {
  await write('old');
  const desired = spec('new');
  vi.mocked(fs.rename).mockImplementation(async (from, to) => {
    const actual = await vi.importActual<typeof fs>('node:fs/promises');
    await actual.rename(from, to);
    if (to === join(root, path)) throw new Error('crash');
  });
  await expect((await open()).activate(desired, step)).rejects.toThrow('crash');
  vi.mocked(fs.rename).mockReset();

  await (await open()).activate(desired, { ...step, isResuming: true });
  expect(await read()).toBe('new');
  await (await open()).restore(undefined, step);

  expect(await read()).toBe('old');
});

test('a change that fails before the replacement leaves the file untouched', async () => {
  await write('old');
  const resource = await open({ validate: '! grep bad {}' });
  await resource.activate(spec('good'), step);

  await expect(resource.activate(spec('bad'), step)).rejects.toThrow('failed');

  expect(await resource.restore(spec('good'), step)).toBe('unchanged');
  expect(await read()).toBe('good');
});

test('replaces a file that was changed by hand only if the spec says so', async () => {
  const resource = await open();
  const one = spec('one');
  await apply(resource, one);
  expect(await resource.difference?.(one)).toBeUndefined();
  await write('by hand');
  expect(await resource.difference?.(one)).toBe('changed by hand');

  await expect(resource.prepare(spec('two'), step)).rejects.toMatchObject({ code: 'CONFLICT' });
  await expect(resource.activate(spec('two'), step)).rejects.toMatchObject({ code: 'CONFLICT' });
  const rollback = { ...spec('two', { overwrites: true }), type: 'rollback' as const };
  await expect(resource.prepare(rollback, step)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await read()).toBe('by hand');
  await apply(resource, spec('two', { overwrites: true }));

  expect(await read()).toBe('two');
  expect(await resource.difference?.(one)).toBeUndefined();
});

const memberNames = '{% for member in members %}{{ member.name }} {% endfor %}';

test('rolls back to the previous spec even after a template was rendered several times', async () => {
  const resource = await open();
  const before = spec('old');
  const desired = spec(memberNames, { isTemplate: true });
  await apply(resource, before);
  for (const name of ['web-1', 'web-2']) {
    members.push(testMember({ name }));
    await apply(resource, desired);
  }

  await resource.restore(before, step);

  expect(await read()).toBe('old');
});

test('re-renders a template when membership changes, but not to a result that was rejected', async () => {
  const resource = await open({ reload: '! grep web-2 {}' });
  const desired = spec(memberNames, { isTemplate: true });
  members.push(testMember({ name: 'web-1' }));
  await apply(resource, desired);
  expect(await read()).toBe('self web-1 ');
  expect(await resource.isStale?.(desired)).toBe(false);

  members.push(testMember({ name: 'web-2' }));
  expect(await resource.isStale?.(desired)).toBe(true);
  await expect(apply(resource, desired)).rejects.toThrow('failed');
  await resource.restore(desired, step);

  expect(await read()).toBe('self web-1 ');
  expect(await (await open()).isStale?.(desired)).toBe(false);
  members.push(testMember({ name: 'web-3' }));
  expect(await (await open()).isStale?.(desired)).toBe(true);
});

test('keeps a rendered template while a starting agent knows only some members', async () => {
  const desired = spec(memberNames, { isTemplate: true });
  members.push(testMember({ name: 'web-1' }));
  await apply(await open(), desired);

  members.splice(1, 1, testMember({ name: 'web-2' }));

  expect(await (await open({}, {}, { isStarting: true })).isStale?.(desired)).toBe(false);
});

test('does not accept a file that the configuration does not allow', async () => {
  await expect(open({ path: '/etc/*' })).rejects.toThrow(
    "this node does not accept /app.conf.yaml (its 'files' option allows: /etc/*)",
  );
});

test.each<[string, Rule, Partial<FileContent> & { readonly more?: string }]>([
  [
    "does not accept the command in -reload (add it as 'reload' to /*.yaml",
    {},
    { reload: 'reboot' },
  ],
  ['cannot read the spec: mode must be three octal digits', {}, { mode: '4755' }],
  ['cannot read the spec: owner must be', {}, { owner: 'root; reboot' }],
  ['cannot read the spec: Unrecognized key', {}, { more: '' }],
])('reports that the node %s', async (problem, rule, content) => {
  expect(await (await open(rule)).refuses(spec('', content))).toContain(problem);
});

test("accepts a spec's command if the configuration allows it", async () => {
  const desired = spec('', { reload: 'reboot' });
  expect(await (await open({ allow_commands: true })).refuses(desired)).toBeUndefined();
  expect(await (await open({ reload: 'reboot' })).refuses(desired)).toBeUndefined();
});

test('refuses secrets where specs need no signature', async () => {
  expect(await (await open()).refuses(spec('x', { secretFor: '' }))).toContain('refuses secrets');
});

test('the operators file is never rolled back, and an older spec cannot replace a copy of it', async () => {
  const ada = TestKey.make(root, 'ada');
  const operators = { policy: { files: { operators: join(root, path) } } };
  const push = async (text: string, atMs: number, overrides?: { id: string; atMs: number }[]) => {
    const fields = {
      ...spec(`ada namespaces="*@tserf" ${ada.line}\n${text}`),
      atMs,
      overrides,
      envelope: undefined,
    };
    const signed = ada.sign({ ...fields, action: 'admin' }, 'admin@tserf');
    const [command = '', signature] = signed.split('\n');
    const envelope = { spec: { command, signature } };
    await apply(await open({}, { operators }), { ...fields, envelope });
  };
  const becomeNewNode = () => fs.rm(join(root, 'data'), { recursive: true });
  await push('# without Bob', 2_000);
  await becomeNewNode();

  await expect(push('# with Bob', 1_000)).rejects.toMatchObject({ code: 'CONFLICT' });
  await push('# without Bob', 2_000);
  await becomeNewNode();
  await push(`${await read()}# with Carol\n`, 3_000);
  await expect((await open({}, { operators })).restore(undefined, step)).rejects.toMatchObject({
    code: 'DENIED',
  });

  expect(await read()).toMatch(/Bob\n# with Carol\n# tserf: signed at \S+:03.000Z \w+\n$/);

  const tomorrowMs = Date.now() + 86_400_000;
  const naming = (atMs: number) => [{ id: 'f'.repeat(40), atMs }];
  await expect(push('# old', 1_000, naming(3_000))).rejects.toMatchObject({ code: 'CONFLICT' });
  await push('# postdated', tomorrowMs);
  await expect(push('# old', 1_000)).rejects.toMatchObject({ code: 'CONFLICT' });
  await push('# corrected', Date.now(), naming(tomorrowMs));
});

test('reconciliation never replaces a file that was changed by hand, whatever the spec says', async () => {
  const resource = await open();
  const one = spec('one');
  await apply(resource, one);
  const two = spec('two', { overwrites: true });
  const reconciling = { ...step, isReconciling: true };
  await write('by hand');

  await expect(resource.prepare(two, reconciling)).rejects.toMatchObject({ code: 'CONFLICT' });
  await expect(resource.activate(two, reconciling)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(await read()).toBe('by hand');

  await apply(resource, two);
  await write('by hand again');
  await expect(resource.restore(one, { ...step, isReconciling: true })).rejects.toMatchObject({
    code: 'CONFLICT',
  });
  expect(await read()).toBe('by hand again');
});

test('without `health`, a change waits for the other checks of its service, if there are any', async () => {
  const rule = { service: 'shop', health_timeout: '7s', healthy_for: '3s' };
  const started = async (result: object | undefined) => {
    const resource = await open(rule, {
      services: { check: async () => result },
    });
    await apply(resource, spec('one'));
    return resource.health;
  };

  const failing = await started({ problem: 'connection refused' });

  expect(failing).toMatchObject({ timeoutMs: 7_000, healthyForMs: 3_000 });
  expect(failing?.watch).toBeUndefined();
  await expect(failing?.check(signal)).rejects.toThrow('shop: connection refused');
  await expect((await started({}))?.check(signal)).resolves.toBeUndefined();
  expect(await started(undefined)).toBeUndefined();
});

test('a file that comes back looks new to caches', async () => {
  const resource = await open();
  const one = spec('one');
  await apply(resource, one);
  await fs.utimes(join(root, one.resource), 1, 1);
  await apply(resource, spec('two'));

  await resource.restore(one, step);

  expect((await fs.stat(join(root, one.resource))).mtimeMs).toBeGreaterThan(1_000);
});
