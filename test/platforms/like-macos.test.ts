// @module-tag weekly
// @module-tag needs/bsdtar
// @module-tag needs/namespaces
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { root } from '../../tools/build/setup.mjs';
import { killAll, run } from '../harness/processes.ts';

/*
 * Runs a new developer's first commands in the simulated macOS environment of tools/test/like-macos.sh.
 * The weekly step `like-macos` runs `npm test` there.
 */

afterAll(killAll);

const likeMacos = (...command: string[]) =>
  run(join(root, 'tools/test/like-macos.sh'), command, { NO_COLOR: '1' });

test('an example runs with all its machines on 127.0.0.1', async () => {
  const example = [join(root, 'tools/run/example.mjs'), 'observability'];

  const { code, stdout, stderr } = await likeMacos(process.execPath, ...example);

  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toContain('chat message: web: 1 of 2 serving; down on web-1');
});

test('an example that needs more addresses explains how to add them before it builds', async () => {
  const example = [process.execPath, join(root, 'tools/run/example.mjs'), 'dns'];

  const { code, stdout, stderr } = await likeMacos('env', '-u', 'TSERF_IS_BUILT', ...example);

  expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
  expect(stderr).toContain('sudo ifconfig lo0 alias 127.1.0.$n');
});

test.for([
  ['service-discovery', '2.50 says prices-3'],
  ['feature-flags', 'web-3 has'],
] as const)('the example %s runs', async ([name, expected]) => {
  const { code, stdout, stderr } = await likeMacos(
    process.execPath,
    join(root, 'tools/run/example.mjs'),
    name,
  );

  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toContain(expected);
});
