import { fakeAgent } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

test.each([
  [
    'leave web-4',
    '"tserf leave" stops the agent on this machine. Did you mean "tserf force-leave web-4"?',
  ],
  ['members web-1', 'unexpected argument "web-1". Did you mean "tserf members -name=web-1"?'],
  ['tags -set role=web extra=1', 'unexpected argument "extra=1". Did you mean "-set extra=1"?'],
  ['tags -set role=web extra', 'unexpected argument "extra". Did you mean "-set extra=VALUE"?'],
  ['keygen x', 'unexpected argument "x"'],
  ['version x', 'unexpected argument "x"'],
  ['event a b c', 'unexpected argument "c"'],
  ['force-leave -missing a', '-missing cannot be combined with a name or -prune'],
  ['force-leave a b', 'unexpected argument "b"'],
  ['rtt a b c', 'unexpected argument "c"'],
  ['deploy rollback shop 1.0 1.1', 'unexpected argument "1.1"'],
  ['query', 'missing argument: name'],
  ['join', 'missing argument: address'],
  ['deploy shop', 'missing argument: version or source'],
  ['members -rpc-adr=x', 'flag provided but not defined: -rpc-adr. Did you mean "-rpc-addr"?'],
  ['members -format=xml', 'invalid value "xml" for flag -format: choose text, json'],
  ['members -tag web', 'invalid value "web" for flag -tag: expected NAME=VALUE'],
  ['keys', 'Specify -install, -use, -remove or -list.'],
])(
  'tserf %s fails without sending a request, and prints the reason above the usage line',
  async (line, reason) => {
    const agent = fakeAgent();
    const args = line.split(' ');

    const { code, stdout, stderr } = await run(args, agent);

    expect({ code, stdout, targets: agent.targets }).toEqual({ code: 1, stdout: '', targets: [] });
    expect(stderr).toMatch(/\n\nUsage: tserf .*\nAdd -h to see the options and examples\.\n$/);
    expect(stderr.split('\n')[0]).toBe(reason);
  },
);

test.each([
  'members -detailed',
  'leave -format=json',
  'force-leave web-4 -prune',
  'rtt a -format=json b',
])('options may follow the arguments: tserf %s', async (line) => {
  const agent = fakeAgent();

  await run(line.split(' '), agent);

  expect(agent.targets).toHaveLength(1);
});
