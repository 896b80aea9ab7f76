import { spawnSync } from 'node:child_process';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Installation } from './installation.js';

/*
 * The CLI runs as a process in a global installation, because only then does Node.js resolve
 * modules the way it does for users.
 */

const disk = new Installation();
const modules = 'lib/node_modules';
const cliDir = disk.addCli(`${modules}/tserf`);
const program = join(cliDir, 'dist/bundle/process.js');
afterAll(() => disk.remove());

const backup = `
  import { bool, CommandError, defineCommand, formatFlag } from '@tserf/command';
  export const command = defineCommand({
    usage: 'backup [options] volume',
    description: 'Backs up a volume.',
    flags: { v: bool('Verbose.', false), ...formatFlag },
    async run({ args: [volume], flags }) {
      if (volume === 'full') throw new CommandError('the disk is full');
      return { text: 'Saved ' + volume, json: { volume, verbose: flags.v } };
    },
  });`;

function bundle(contents: string, outfile: string) {
  return build({
    stdin: { contents, resolveDir: fileURLToPath(new URL('.', import.meta.url)) },
    outdir: dirname(outfile),
    entryNames: basename(outfile, '.js'),
    // As in the real build, a command's imports are loaded only with the command.
    splitting: true,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@tserf/source'],
    alias: {
      '@tserf/agent/installation': fileURLToPath(
        new URL('../../../agent/src/system/installation.ts', import.meta.url),
      ),
    },
    external: ['@tserf/agent', '@tserf/dashboard', '@tserf/handlers', '@tserf/simulator'],
  });
}

beforeAll(async () => {
  await bundle(
    `import { runProcess } from '../../src/main/process.ts'; await runProcess();`,
    program,
  );
  // This package has its own copy of @tserf/command.
  disk.addPackage(`${modules}/@acme/backup`, ['backup', 'members']);
  await bundle(backup, join(disk.root, modules, '@acme/backup/commands.js'));
  disk.addPackage(`${modules}/throws`, ['throws'], `throw new Error('no license');`);
  disk.addPackage(`${modules}/empty`, ['empty'], 'export default {};');
  disk.write(`${modules}/escapes/package.json`, {
    exports: './link.js',
    tserf: { commands: { escapes: { summary: 'Escapes', export: '.' } } },
  });
  disk.link(`${modules}/escapes/link.js`, `${modules}/@acme/backup/commands.js`);
  disk.addPackage('project/node_modules/local', ['local']);
  disk.link('project/node_modules/tserf', `${modules}/tserf`);
});

function tserf(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const options = { cwd: join(disk.root, 'project'), env, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], options);
  return { code: status, stdout, stderr };
}

test("a package's command runs with its own flags, while other packages are broken", () => {
  const { code, stdout, stderr } = tserf(['backup', 'db', '-v', '-format=json']);

  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(JSON.parse(stdout)).toEqual({ volume: 'db', verbose: true });
  expect(tserf(['backup', 'full'])).toEqual({
    code: 1,
    stdout: 'Error: the disk is full\n',
    stderr: '',
  });
});

test('it has help and completion', () => {
  const complete = (words: string) => tserf(['completion', 'bash'], { TSERF_WORDS: words }).stdout;

  expect(tserf(['help', 'backup']).stderr).toMatch(/^Usage: tserf backup \[options\] volume\n/);
  expect(complete('ba')).toBe('word\nbackup\n');
  expect(complete('backup\n-f')).toBe('flag\n-format=\n');
  expect(complete('throws\n-')).toBe('flag\n');
});

test('the command list includes it, warns about a shadowed command, and ignores the working directory', () => {
  const { stderr } = tserf(['-h']);

  expect(stderr).toMatch(/\n {4}backup +Runs backup\n/);
  expect(stderr).toContain('Warning: the command "members" of the package @acme/backup is ignored');
  expect(stderr).not.toContain('Runs local');
});

test.each([
  ['throws', /^Error: cannot load "tserf throws" from throws\/commands: no license\nWhat to do: /],
  [
    'empty',
    /^Error: cannot load "tserf empty" from empty\/commands: the module must export "command"/,
  ],
  ['escapes', /^Error: cannot load "tserf escapes" from escapes: \S+ is outside of /],
  [
    'docker',
    /^Error: "tserf docker" needs the package \S+\nWhat to do: install it alongside tserf.*\n$/,
  ],
])('tserf %s says why it cannot run', (name, reason) => {
  expect(tserf([name])).toEqual({ code: 1, stdout: '', stderr: expect.stringMatching(reason) });
});
