// @module-tag weekly
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { root } from '../../tools/build/setup.mjs';
import { npm, pack } from '../../tools/release/npm-packages.mjs';
import { Agent, tserf } from '../harness/agents.ts';
import { killAll, run } from '../harness/processes.ts';

/** Installs the packed libraries into a CommonJS project that is set up as NestJS does it. */

const project = mkdtempSync(join(tmpdir(), 'tserf-jest-'));

beforeAll(async () => {
  const fixture = fileURLToPath(new URL('fixtures/jest-project', import.meta.url));
  cpSync(fixture, project, { recursive: true });
  const dirs = ['core', 'client'].map((name) => join(root, 'packages', name));
  const tarballs = await pack(dirs, project);
  const flags = ['--prefer-offline', '--ignore-scripts', `--prefix=${project}`];
  await npm('install', ...flags, ...tarballs.values());
});

afterAll(async () => {
  await killAll();
  rmSync(project, { recursive: true, force: true });
});

test("the libraries work under Jest's default configuration", async () => {
  const agent = await Agent.start(tserf, { node: 'tested' });

  const { code, stderr } = await run('npm', ['test', `--prefix=${project}`], {
    AGENT_ADDRESS: agent.rpc,
  });

  expect(code, stderr).toBe(0);
  expect(stderr).not.toContain('did not exit');
});

// Of the settings for CommonJS, `node16` is the strictest: it doesn't allow `require` of ES modules.
test('the project compiles with `module: node16`', async () => {
  const tsc = join(project, 'node_modules/typescript/bin/tsc');

  const compiled = await run(process.execPath, [
    tsc,
    '-p',
    project,
    '--noEmit',
    '--module',
    'node16',
  ]);

  expect(compiled).toMatchObject({ code: 0, stdout: '' });
});
