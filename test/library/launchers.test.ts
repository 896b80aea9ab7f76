// @module-tag ci
import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { root } from '../../tools/build/setup.mjs';
import { freePort, freePorts } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';
import { advisedCode } from './advice.ts';

// The library under the ways to launch a program that Node.js itself has. Those of other projects
// are in `third-party`.

const dir = mkdtempSync(join(tmpdir(), 'tserf-launchers-'));
symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
afterEach(killAll);
afterAll(() => rmSync(dir, { recursive: true }));

function write(name: string, text: string): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

const program = join(import.meta.dirname, 'fixtures/start-and-stop.mjs');

describe("the engine's thread doesn't run a preload", () => {
  const preload = join(import.meta.dirname, 'fixtures/preload.cjs');
  const envFile = write('preload.env', `NODE_OPTIONS=--require "${preload}"`);
  const config = write('node.config.json', JSON.stringify({ nodeOptions: { require: [preload] } }));

  test.each([
    ['--require', ['--require', preload], {}],
    ['--import', ['--import', preload], {}],
    ['-r, beside a process-wide flag', ['--max-old-space-size=200', '-r', preload], {}],
    ['NODE_OPTIONS', [], { NODE_OPTIONS: `--require "${preload}"` }],
    ['--env-file', [`--env-file=${envFile}`], {}],
    ['a configuration file', [`--experimental-config-file=${config}`], {}],
  ])('from %s', async (_, flags, environment) => {
    const { stdout, stderr } = await run(process.execPath, [...flags, program], environment);

    expect(stdout, stderr).toBe('preloaded in the main thread\nstarted\n');
  });
});

test("the permission model applies to the engine's thread", async () => {
  const snapshot = join(dir, 'snapshot');
  const flags = ['--permission', '--allow-worker', '--allow-net', '--allow-fs-read=*'];

  const denied = await run(process.execPath, [...flags, program, snapshot]);
  expect(existsSync(snapshot)).toBe(false);
  expect(denied.stderr).toContain('BAD_SNAPSHOT');

  const allowed = await run(process.execPath, [...flags, '--allow-fs-write=*', program, snapshot]);
  expect(allowed.stdout, allowed.stderr).toBe('started\n');
});

test.each([
  ['in a process of its own', []],
  ['in the same process', ['--test-isolation=none']],
  ['with coverage', ['--experimental-test-coverage']],
])("Node's test runner runs a test with a node %s, and exits", async (_, flags) => {
  const file = write(
    'node.test.mjs',
    `import assert from 'node:assert';
    import { test } from 'node:test';
    import { Cluster } from '@tserf/core';

    test('calls itself', async () => {
      await using cluster = await Cluster.start({ bind: '127.0.0.1:0' });
      cluster.onRequest('echo', ({ text }) => text);
      assert.equal((await cluster.request(cluster.name, 'echo', 'hello')).text, 'hello');
    });`,
  );

  const ran = await run(process.execPath, ['--test', '--test-reporter=tap', ...flags, file]);

  expect(ran.stdout, ran.stderr).toContain('ok 1 - calls itself');
  expect(ran.code).toBe(0);
});

test('a second copy of the library knows that this process has the port', async () => {
  const entry = join(root, 'packages/core/dist/index.js');
  const copy = join(dir, 'copy.mjs');
  await build({
    entryPoints: [entry],
    outfile: copy,
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  const file = write(
    'two-copies.mjs',
    `const options = { node: 'web', bind: '127.0.0.1:${await freePort()}' };
    await (await import('@tserf/core')).Cluster.start(options);
    await (await import('./copy.mjs')).Cluster.start(options);`,
  );

  const { stderr } = await run(process.execPath, [file]);

  expect(stderr).toContain("is already in use by the node 'web' in this process");
  expect(stderr).not.toContain('another process');
});

test('a node:cluster worker is told what to write, and with that the workers form a cluster', async () => {
  const port = await freePorts(4);
  const runWorkers = (start: string) =>
    new Running(process.execPath, [
      write(
        'workers.mjs',
        `import nodeCluster from 'node:cluster';
        import os from 'node:os';
        import { Cluster } from '@tserf/core';

        if (nodeCluster.isPrimary) {
          nodeCluster.fork();
          nodeCluster.fork();
        } else {
          ${start}
          setInterval(() => console.log(cluster.members.length, 'members'), 100);
        }`,
      ),
    ]);

  const naive = runWorkers(`const cluster = await Cluster.start({ bind: '127.0.0.1:${port}' });`);
  await naive.printed(/code: 'ADDRESS_IN_USE'/);
  await naive.kill();
  expect(naive.stderr).toContain('This process is a node:cluster worker');

  const advised = runWorkers(advisedCode(naive.stderr));
  await advised.printed(/2 members/);
  expect(advised.stderr).not.toContain('ADDRESS_IN_USE');
});
