import { expect, test } from 'vitest';
import { defineCommand, defineCommandGroup, text } from '../src/index.js';
import { invokeCommand } from '../src/testing/index.js';

const check = defineCommand({
  usage: 'config check [options] file ...',
  description: ['Checks files.'],
  flags: { as: text('NAME', 'The name to use.', 'file') },
  examples: [],
  run: async ({ flags, args, io }) => {
    io.stdout.write(`${flags.as}: ${args.join(' ')}\n`);
    return 0;
  },
});

const definition = {
  name: 'config',
  description: ['Looks at configuration files.'],
  commands: [{ name: 'check', summary: 'Checks files', load: async () => check }],
};

const runGroup = (...args: string[]) => invokeCommand(defineCommandGroup(definition), args);

const HELP =
  'Usage: tserf config <command> [<args>]\n\n  Looks at configuration files.\n\nCommands:\n\n    check    Checks files\n\nRun "tserf config <command> -h" for help on a command.\n';

test('a subcommand receives the arguments after its name', async () => {
  expect(await runGroup('check', 'a', '-as=x', '--', '-b')).toEqual({
    code: 0,
    stdout: 'x: a -b\n',
    stderr: '',
  });
});

test.each([
  [[], '"tserf config" needs a command'],
  [['chekc'], 'unknown command "config chekc". Did you mean "check"?'],
  [['-as=x', 'check'], 'unknown command "config -as=x"'],
])('%j lists the subcommands and then the error', async (args, problem) => {
  expect(await runGroup(...args)).toEqual({
    code: 1,
    stdout: '',
    stderr: `${HELP}\nError: ${problem}\n`,
  });
});

test.each([[['-h']], [['nosuch', '-h']]])('%j lists the subcommands', async (args) => {
  expect(await runGroup(...args)).toEqual({ code: 0, stdout: '', stderr: HELP });
});

test('a group with a fallback command shows both in its help', async () => {
  const { stderr } = await invokeCommand(defineCommandGroup({ ...definition, otherwise: check }), [
    '-h',
  ]);

  expect(stderr).toMatch(/^Usage: tserf config check \[options\] file \.\.\.\n/);
  expect(stderr).toMatch(/\n\nCommands:\n\n {4}check {4}Checks files\n/);
});

test.each([[['check', '-h']], [['-h', 'check']]])(
  '%j prints the subcommand’s help',
  async (args) => {
    const { code, stderr } = await runGroup(...args);

    expect(code).toBe(0);
    expect(stderr).toMatch(/^Usage: tserf config check \[options\] file \.\.\.\n/);
  },
);

test.each([
  [['web', '-h'], /^$/, /^Usage: tserf remote ssh/],
  [['web', 'df', '-h'], /^web df -h\n$/, /^$/],
])('in %j, -h belongs to the executable once it has been named', async (args, stdout, stderr) => {
  const ssh = defineCommand({
    usage: 'remote ssh [options] host [command ...]',
    description: 'Runs a program.',
    flags: {},
    startsProgram: true,
    run: async (context) => ({ text: context.args.join(' '), json: null }),
  });
  const commands = [{ name: 'ssh', summary: 'Runs a program', load: async () => ssh }];

  const result = await invokeCommand(defineCommandGroup({ ...definition, commands }), [
    'ssh',
    ...args,
  ]);

  expect(result.stdout).toMatch(stdout);
  expect(result.stderr).toMatch(stderr);
});

test('a CommandError from another copy of this package is reported, not thrown', async () => {
  class CommandError extends Error {
    override readonly name = 'CommandError';
  }
  const failing = defineCommand({
    usage: 'fail [options]',
    description: 'Fails.',
    flags: {},
    run: () => Promise.reject(new CommandError('disk full')),
  });

  expect(await invokeCommand(failing, [])).toEqual({
    code: 1,
    stdout: 'Error: disk full\n',
    stderr: '',
  });
});
