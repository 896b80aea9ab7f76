import { existsSync } from 'node:fs';
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { killAll, Running } from '../../test/harness/processes.ts';
import { install, isInstalled, root } from '../build/setup.mjs';

afterEach(killAll);

test('the process behind `npm start` exits when npm is killed', async () => {
  const module = new URL('./exit-with-npm.mjs', import.meta.url);
  const program = `import('${module}').then(({ exitWithNpm }) => {
    exitWithNpm();
    setTimeout(() => {}, 60_000);
    console.log('pid', process.pid);
  })`;
  // Start the script through shells, as npm does. `:` keeps a shell from exec'ing its last command.
  const nested = 'sh -c \'"$0" -e "$1"; :\' "$0" "$1"; :';
  const npm = new Running('sh', ['-c', nested, process.execPath, program]);
  const [, pid] = await npm.printed(/pid (\d+)/);

  npm.signal('SIGKILL');

  const isRunning = () => process.kill(Number(pid), 0);
  await eventually(() => expect(isRunning).toThrow('ESRCH'), { withinMs: 60_000 });
});

test('`npm start` and `npm test` install only packages that are missing or at the wrong version', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-'));
  const installed = async (packages: object) => {
    await writeFile(join(dir, 'node_modules/.package-lock.json'), JSON.stringify({ packages }));
    return isInstalled(dir);
  };
  const yaml = 'node_modules/yaml';
  const esbuild = 'node_modules/@esbuild/aix-ppc64';
  const packages = {
    [yaml]: { version: '2.9.1' },
    [esbuild]: { version: '1.0.0', optional: true },
  };
  await writeFile(join(dir, 'package-lock.json'), JSON.stringify({ packages }));

  expect(isInstalled(dir)).toBe(false);
  await mkdir(join(dir, 'node_modules'));
  expect(await installed({ [yaml]: { version: '2.9.1' } })).toBe(true);
  expect(await installed({ [yaml]: { version: '2.9.0' } })).toBe(false);
  expect(await installed({})).toBe(false);
  await rm(dir, { recursive: true });
});

test.each([
  ['a clone runs no install scripts, which would compile C++', true],
  ['the projects of tests still run theirs', false],
])('%s', async (_, isClone) => {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-'));
  const manifest = { scripts: { install: 'echo > compiled' } };
  await writeFile(join(dir, 'package.json'), JSON.stringify(manifest));
  if (isClone) await copyFile(join(root, '.npmrc'), join(dir, '.npmrc'));

  install(dir);

  expect(existsSync(join(dir, 'compiled'))).toBe(!isClone);
  await rm(dir, { recursive: true });
});
