import { describe, expect, test } from 'vitest';
import { listCommands } from '../src/index.js';
import { run } from './support/terminal.js';

const commands = listCommands();

const LIST =
  /^Usage: tserf \[--version\] \[--help\] <command> \[<args>\]\n\n([A-Z].*:\n( {4}\S.*\n)+\n)+Run "tserf <command> -h" for help .*\n$/;
describe('the list of commands', () => {
  test.each([
    [[], 127],
    [['-h'], 0],
    [['-help'], 0],
    [['--help'], 0],
    [['-h', '--', 'members'], 0],
    [['help'], 127],
    [[''], 127],
    [['--', 'members'], 127],
    [['--', '-h'], 127],
    [['-version'], 127],
    [['-bogus'], 127],
  ])('%j prints the list on stderr and exits with %i', async (args, code) => {
    const result = await run(args);

    expect(result).toMatchObject({ code, stdout: '' });
    expect(result.stderr).toMatch(LIST);
  });

  test('the list shows every command once, with the names padded to the same width', async () => {
    const { stderr } = await run([]);

    const rows = stderr.split('\n').filter((line) => line.startsWith('    '));
    const names = rows.map((row) => row.trim().split(' ')[0]);
    expect(names.sort()).toEqual(commands.map(({ name }) => name).sort());
    expect(new Set(rows.map((row) => row.search(/(?<= {4})\S[^ ]* \S|(?<=\S {4,})\S/))).size).toBe(
      1,
    );
  });

  test.each([
    ['membres', 'members'],
    ['memeber', 'members'],
    ['mem', 'members'],
    ['jion', 'join'],
    ['restart', 'tserf deploy restart'],
    ['force_leave', 'force-leave'],
    ['version2', 'version'],
  ])('the unknown command %s suggests the closest name', async (typed, nearest) => {
    expect(await run([typed])).toEqual({
      code: 127,
      stdout: '',
      stderr: `Unknown command "${typed}". Did you mean "${nearest}"?\n`,
    });
  });

  test.each([[['nosuch']], [['-h', 'nosuch']], [['help', 'nosuch']]])(
    '%j is reported even without a close match',
    async (args) => {
      const { code, stderr } = await run(args);

      expect(code).toBe(127);
      expect(stderr).toBe('Unknown command "nosuch". Run "tserf -h" to list the commands.\n');
    },
  );
});

describe('help and version', () => {
  test.each(commands.map(({ name }) => name))(
    '%s -h prints its help on stderr and exits with 0',
    async (name) => {
      for (const args of [
        [name, '-h'],
        ['-h', name],
        [name, '-bogus', '--help'],
        ['-bogus', name, '-help'],
        ['help', name],
      ]) {
        const result = await run(args);

        expect(result).toMatchObject({ code: 0, stdout: '' });
        expect(result.stderr.startsWith(`Usage: tserf ${name}`)).toBe(true);
        expect(result.stderr.endsWith('\n\n')).toBe(false);
        expect(result.stderr.split('\n').filter((line) => line.length > 100)).toEqual([]);
      }
    },
  );

  test.each([
    [['-v']],
    [['--version']],
    [['members', '-v']],
    [['agent', '-node', '--version']],
    [['--', '-v']],
  ])('%j prints the version', async (args) => {
    const { default: manifest } = await import('../package.json', { with: { type: 'json' } });

    expect(await run(args)).toEqual({
      code: 0,
      stdout: `${manifest.version}\nAgent Protocol: 5 (Understands back to: 2)\n`,
      stderr: '',
    });
  });
});

test('version prints JSON', async () => {
  const { code, stdout } = await run(['version', '-format=json']);

  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ protocol: { max: 5, min: 2 } });
});

test.each([
  [['-bogus', 'members']],
  [['-bogus=3', 'members', '-x']],
  [['-', 'members']],
  [['--rpc-addr=x', 'members']],
])('flags before the command are refused: %j', async (args) => {
  const result = await run(args);

  const stderr = 'Options go after the command: tserf members [options]\n';
  expect(result).toEqual({ code: 1, stdout: '', stderr });
});

test('an empty argument before the command is skipped', async () => {
  expect((await run(['', 'version'])).code).toBe(0);
});

test.for(['df -h', '-to role=web df --help', 'df -l /'])(
  '"exec %s" runs nothing, and says where -- belongs',
  async (line) => {
    expect(await run(['exec', ...line.split(' ')])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^if -\S+ is for df, put .* then --/),
    });
  },
);

test("-h before exec's command shows the help", async () => {
  expect(await run(['exec', '-to', 'role=web', '-h'])).toMatchObject({ code: 0 });
});
