// @module-tag ci
import { execFile } from 'node:child_process';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { readDeclarations } from '../../src/discovery/manifest.js';
import { run } from '../support/terminal.js';

const modules = fileURLToPath(new URL('../../../../node_modules', import.meta.url));
let home: string;
let dir: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'tserf-new-'));
  dir = join(home, 'plugins', 'greeter');
  symlinkSync(modules, join(home, 'node_modules'));
});
afterEach(() => rmSync(home, { recursive: true }));

function runTests(...files: readonly string[]) {
  const args = ['--conditions=@tserf/source', ...process.execArgv, '--test', ...files];
  return promisify(execFile)(process.execPath, args, { cwd: dir });
}

test('it creates a plugin that an agent accepts, with a test that can pass and fail', async () => {
  const { code, stdout, stderr } = await run(['plugin', 'new', dir]);

  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  const config = join(home, 'agent.yaml');
  writeFileSync(config, / {2}handlers:.*/s.exec(stdout)?.[0] ?? 'no configuration');
  expect(await run(['config', 'check', config])).toMatchObject({ code: 0 });
  await runTests('index.test.js');

  // A failing test must also exit, even though the plugin keeps the process alive.
  const module = join(dir, 'index.js');
  const source = readFileSync(module, 'utf8')
    .replace('options.greeting', '0')
    .replace('let greeted = 0', 'let greeted = 0; const timer = setInterval(() => {}, 1_000)')
    .replace('stop() {}', 'stop: () => clearInterval(timer)');
  writeFileSync(module, source);
  await expect(runTests('index.test.js')).rejects.toMatchObject({ code: 1 });
});

test('with -command, the package declares a command, and installs no second agent', async () => {
  await run(['plugin', 'new', '-command', dir]);

  expect(readDeclarations({ name: 'tserf-greeter', dir })).toMatchObject([
    { name: 'greeter', specifier: 'tserf-greeter/commands' },
  ]);
  const manifest = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
  expect(manifest).not.toHaveProperty('dependencies');
  for (const peer of Object.keys(manifest.peerDependencies))
    expect(manifest.peerDependenciesMeta[peer]).toEqual({ optional: true });
  await runTests('commands.test.js');
});

test('it never overwrites files', async () => {
  await run(['plugin', 'new', dir, '-typescript']);

  const second = await run(['plugin', 'new', dir]);

  expect(second).toEqual({ code: 1, stdout: '', stderr: `Error: ${dir} already exists\n` });
  expect(readdirSync(dir)).toEqual([
    'index.test.ts',
    'index.ts',
    'package.json',
    'protocol.ts',
    'tsconfig.json',
  ]);
});

test('it refuses a command name that tserf would ignore', async () => {
  const { code, stderr } = await run(['plugin', 'new', '-command', join(home, 'deploy')]);

  expect(code).toBe(1);
  expect(stderr).toContain('"tserf deploy" already exists');
});

test.each([[[]], [['Greeter']], [['../']], [["x'y"]], [['a', 'b']]])(
  '%j is refused',
  async (args) => {
    const { code, stderr } = await run(['plugin', 'new', ...args]);

    expect(code).toBe(1);
    expect(stderr).toMatch(/^(Error: invalid name|missing argument: name|unexpected argument "b")/);
  },
);

test('a directory named like the package does not repeat the prefix', async () => {
  const prefixed = join(home, 'tserf-greeter');

  await run(['plugin', 'new', '-command', prefixed]);

  const manifest = JSON.parse(readFileSync(join(prefixed, 'package.json'), 'utf8'));
  expect(manifest.name).toBe('tserf-greeter');
  expect(Object.keys(manifest.tserf.commands)).toEqual(['greeter']);
});
