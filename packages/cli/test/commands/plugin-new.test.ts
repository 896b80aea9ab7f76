// @module-tag ci
// test/packaging/scaffold.test.ts follows the steps that the command prints.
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
import { afterEach, beforeEach, expect, test } from 'vitest';
import { linkTo } from '../../src/commands/plugin.js';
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

test('with -javascript, it creates a plugin that any Node.js loads', async () => {
  const { code, stdout, stderr } = await run(['plugin', 'new', '-javascript', dir]);

  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  const config = join(home, 'agent.yaml');
  writeFileSync(config, `  bind: 127.0.0.1\n${/ {2}handlers:.*/s.exec(stdout)?.[0]}`);
  expect(await run(['config', 'check', config])).toMatchObject({ code: 0 });
});

test('with -command, the package declares a command, and installs no second agent', async () => {
  await run(['plugin', 'new', '-command', dir]);

  expect(readDeclarations({ name: 'tserf-greeter', dir })).toMatchObject([
    { name: 'greeter', specifier: 'tserf-greeter/commands' },
  ]);
  const manifest = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
  expect(manifest).not.toHaveProperty('dependencies');
  for (const [peer, range] of Object.entries(manifest.peerDependencies)) {
    expect(manifest.peerDependenciesMeta[peer]).toEqual({ optional: true });
    expect(range, 'later versions of tserf must do').toMatch(/^>=[\d.]+$/);
  }
});

test("a link to tserf's packages is relative only within their project", () => {
  const agent = join(home, 'node_modules', '@tserf', 'agent');

  expect(linkTo(agent, dir)).toBe('../../node_modules/@tserf/agent');
  expect(linkTo(agent, `${home}-other`)).toBe(agent);
});

test('it never overwrites files', async () => {
  await run(['plugin', 'new', dir]);

  const second = await run(['plugin', 'new', '-javascript', dir]);

  expect(second).toEqual({ code: 1, stdout: '', stderr: `Error: ${dir} already exists\n` });
  expect(readdirSync(dir)).toEqual([
    '.gitignore',
    'index.test.ts',
    'index.ts',
    'package.json',
    'protocol.ts',
    'tsconfig.json',
    'vitest.config.ts',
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
