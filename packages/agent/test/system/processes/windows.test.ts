// Tests the rules for cmd.exe on any platform. The tests in test/platforms actually run the commands.
import { join } from 'node:path';
import { QueryEvent, UserEvent } from '@tserf/core';
import { describe, expect, test } from 'vitest';
import { scriptProblem } from '../../../src/handlers/script-problem.js';
import { ScriptRunner } from '../../../src/handlers/script-runner.js';
import { dataDirOf } from '../../../src/system/data-dir.js';
import { cmdProgram, windowsProgram } from '../../../src/system/processes/windows.js';
import { pretendPlatform } from '../../platform.js';

pretendPlatform('win32');

describe('a command line', () => {
  test('reaches cmd.exe as it is written, without the line break of a YAML block', () => {
    expect(cmdProgram('"C:\\my app\\a.cmd" "x y"\n')).toMatchObject({
      file: expect.stringMatching(/^C:\\Windows\\System32\\cmd\.exe$/i),
      args: ['/d', '/v:off', '/s', '/c', '""C:\\my app\\a.cmd" "x y""'],
      isVerbatim: true,
    });
  });

  test('is refused if it has several lines', () => {
    expect(() => cmdProgram('echo a\necho b')).toThrow('must be a single line');
  });
});

describe('the arguments of a batch file', () => {
  test('are quoted where cmd.exe would interpret them', () => {
    const { args } = windowsProgram(['./a.cmd', 'plain', 'x&y', 'a=b', '', 'C:\\my dir\\']);

    expect(args.at(-1)).toBe('".\\a.cmd plain "x&y" "a=b" "" "C:\\my dir\\\\""');
  });

  test.each(['"&calc', '%PATH%', 'a\ncalc'])('are refused if one is %j', (argument) => {
    expect(() => windowsProgram(['a.cmd', argument])).toThrow('cannot pass an argument');
  });
});

test.each(['a&calc', 'a|calc', 'a>file', 'a"b', 'a) else (calc', 'a\ncalc'])(
  'a script does not run for the name %j, which cmd.exe would execute as part of it',
  async (name) => {
    const runner = new ScriptRunner({
      localNode: () => ({ name: 'a', tags: {} }),
      rpc: () => ({ host: '127.0.0.1', port: 7373, authKey: '' }),
      log: () => {},
    });
    const script = {
      name: 'log',
      script: 'echo %SERF_USER_EVENT% %SERF_QUERY_NAME%',
      permissions: undefined,
      isSerfForm: false,
      hasOwnGroup: false,
      waitsForOutput: false,
      outputLimitBytes: 100,
    };

    for (const event of [new UserEvent({ name }), new QueryEvent({ name })])
      await expect(runner.run(script, event, new AbortController().signal)).rejects.toThrow(
        'cmd.exe would interpret',
      );
  },
);

test.each([
  ['./a.cmd x', 'cmd.exe needs backslashes (write: .\\a.cmd)'],
  ['./a.sh', 'write: bash ./a.sh'],
  ['C:\\my app\\a.cmd', 'C:\\my: no such file or directory (quote the path if it contains spaces)'],
  ['"C:\\my app\\a.cmd" x', 'C:\\my app\\a.cmd: no such file or directory'],
])('the script %s is explained', async (script, problem) => {
  expect(await scriptProblem(script)).toContain(problem);
});

test.each(['dir /b', 'bash ./a.sh', '%APP%\\a.cmd'])(
  'the script %s has no problem',
  async (script) => {
    expect(await scriptProblem(script)).toBeUndefined();
  },
);

test.each([
  ['con', '%63on'],
  ['AUX.example.com', '%41UX.example.com'],
  ['web*.', 'web%2a%2e'],
  ['console', 'console'],
])('the data directory of the node %s has a name that Windows accepts', (node, name) => {
  expect(dataDirOf({ dataDir: 'data', node })).toBe(join('data', name));
});
