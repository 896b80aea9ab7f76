// @module-tag ci
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { beforeEach, expect, test, vi } from 'vitest';
import deploy from '../../src/deploy/index.js';
import { run } from '../rollout-commands/run.js';
import { testDir, writeTree } from '../shared/files.js';

vi.setConfig({ testTimeout: 300_000 });

const ada = new TestOperator('ada');

let root: string;
beforeEach(() => {
  root = testDir();
});

/** Starts a node that runs version 1 of `shop` in the directory `old`. */
async function deployed(app: object = {}) {
  const defaults = { dir: join(root, 'old'), health_timeout: '1ms', healthy_for: '1ms' };
  const optionsWith = (changes: object) => ({
    apps: { shop: { ...defaults, ...app, ...changes } },
  });
  const cluster = await TestCluster.start(deploy, {
    nodes: [{ name: 'web', options: optionsWith({}) }],
    operators: [ada],
  });
  const node = cluster.node('web');
  async function command(...args: string[]) {
    const { code, stdout, stderr } = await run(['deploy', ...args], { env: node.env(ada) });
    return { code, output: stdout + stderr };
  }
  function release(version: string) {
    const source = testDir();
    writeTree(source, { version, 'uploads/logo': '' });
    return command('shop', version, source);
  }
  expect(await release('1')).toMatchObject({ code: 0 });
  return {
    command,
    release,
    change: (changes: object) => node.reconfigure(optionsWith(changes)),
    [Symbol.asyncDispose]: () => cluster.stop(),
  };
}

const read = (path: string) => readFileSync(join(root, path), 'utf8');
const failure = (text: string) => ({ code: 1, output: expect.stringContaining(text) });

test.for(['after', 'health'])("a rollback uses the previous release's '%s'", async (option) => {
  await using site = await deployed({ [option]: 'true' });
  await site.change({ [option]: './only-in-the-next-release' });

  expect(await site.release('2')).toMatchObject(failure('(rolled back to 1)'));

  expect(await site.command('status')).toMatchObject(failure(`pending: '${option}' changed`));
});

test.for(['replaced', 'removed'])("a 'health' that was %s does not come back", async (how) => {
  const oldPort = join(root, 'old-port');
  writeFileSync(oldPort, '');
  await using site = await deployed({ health: `test -e ${oldPort}`, after: 'grep 1 version' });
  const health =
    how === 'replaced' ? { command: `echo >> ${root}/checked`, every: '1s' } : undefined;
  await site.change({ health });
  if (health) await vi.waitFor(() => expect(read('checked').length).toBeGreaterThan(1), 120_000);
  rmSync(oldPort);

  expect(await site.release('2')).toMatchObject(failure('(rolled back to 1)'));

  expect(await site.command('status')).toMatchObject({ code: 0 });
});

test("a rollback returns to the previous release's 'dir'", async () => {
  await using site = await deployed({ after: `grep 1 version && pwd >> ${root}/started` });
  await site.change({ dir: join(root, 'new') });
  expect(await site.command('status')).toMatchObject(failure("pending: 'dir' changed"));

  expect(await site.release('2')).toMatchObject(failure('(rolled back to 1)'));

  expect(read('started')).toMatch(/^(.*\/old\/releases\/1\n){2}$/);
  expect(existsSync(join(root, 'new/current'))).toBe(false);
});

test("a restart applies a new 'dir', and a removal cleans up both", async () => {
  await using site = await deployed({ shared: ['uploads'] });
  await site.change({ dir: join(root, 'new') });
  await vi.waitFor(
    async () => expect((await site.command('restart', 'shop')).code).toBe(0),
    60_000,
  );
  expect(read('new/current/version')).toBe('1');
  expect(await site.command('status')).toMatchObject({ code: 0 });

  const { output } = await site.command('remove', 'shop', '-delete-data', '-yes');

  for (const dir of ['old', 'new']) expect(readdirSync(join(root, dir, 'releases'))).toEqual([]);
  expect(existsSync(join(root, 'new/shared'))).toBe(false);
  expect(output).toContain(`its data is kept in ${root}/old/shared`);
});

test('a directory that was moved by hand is adopted', async () => {
  await using site = await deployed();
  writeFileSync(join(root, 'old/current/added'), 'kept');
  await site.change({ dir: join(root, 'new') });
  renameSync(join(root, 'old'), join(root, 'new'));

  await vi.waitFor(async () => expect((await site.command('status')).code).toBe(0), 120_000);

  expect(read('new/current/added')).toBe('kept');
});

test('a removal follows the kind that the app was started with', async () => {
  await using site = await deployed();
  await site.change({ dir: undefined, image: 'shop' });

  expect(await site.command('remove', 'shop', '-yes')).toMatchObject({ code: 0 });

  expect(readdirSync(join(root, 'old/releases'))).toEqual([]);
});

test("a release is verified with the 'shared' that it was started with", async () => {
  await using site = await deployed({ shared: ['uploads'] });
  await site.change({ shared: [] });
  await site.command('status', '-verify');
  await site.change({});

  expect(await site.command('status')).toMatchObject({ code: 0 });
});
