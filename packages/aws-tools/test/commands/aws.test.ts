import type { CommandEntry } from '@tserf/command/experimental';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { policyCommands } from '../../src/account/policy.js';
import { command as aws } from '../../src/commands/index.js';

test.each([
  [['terminate'], 'Expected either instance IDs or names, or -cluster.'],
  [['stop', 'lab-001', '-cluster=lab'], 'Expected either instance IDs or names, or -cluster.'],
  [['down'], 'missing option: -cluster'],
  [['launch', '-ami-owner=1'], 'Expected -ami-owner and -ami-name together.'],
  [
    ['launch', '-ami=ami-1', '-ami-owner=1', '-ami-name=x'],
    'Expected either -ami, or -ami-owner and -ami-name.',
  ],
  [['launch', '-wait=soon'], 'invalid value "soon" for flag -wait'],
  [['wait', 'lab-001', '-for=ever'], 'invalid value "ever" for flag -for'],
  [['ips', '-private', '-v6'], 'Expected only one of -public, -private and -v6.'],
  [['console'], 'Expected either instance IDs or names, or -cluster.'],
])('%j prints a usage error', async (args, message) => {
  const { code, stdout, stderr } = await invokeCommand(aws, [...args]);

  expect(code).toBe(2);
  expect(stderr).toMatch(message);
  expect(stdout).toBe('');
});

test.each([
  [['terminate', '-format=json'], 'Expected either instance IDs or names, or -cluster.'],
  [
    ['ls', '--format', 'json', '-clustre=lab'],
    'flag provided but not defined: -clustre. Did you mean "-cluster"?',
  ],
])('%j reports a usage error as JSON', async (args, message) => {
  const { code, stdout, stderr } = await invokeCommand(aws, [...args]);

  expect(code).toBe(2);
  expect(JSON.parse(stdout)).toMatchObject({ ok: false, error: { code: 'INVALID', message } });
  expect(stderr).toBe('');
});

test('reports an unknown format on stderr', async () => {
  const { code, stdout, stderr } = await invokeCommand(aws, ['ips', '-format=yaml']);

  expect([code, stdout]).toEqual([2, '']);
  expect(stderr).toMatch(/^invalid value "yaml" for flag -format/);
});

const closed = 'endpoint=http://127.0.0.1:1 region=a access_key_id=a secret_access_key=a';

test.each([
  [['ls', '-endpoint-url=localhost:5555'], 2],
  [['ls', '-region=eu central', '-endpoint-url=http://127.0.0.1:1'], 2],
  [['peers', 'provider=aws tag_key=a'], 2],
  [['peers', 'provider=aws tag_key=a tag_value=b endpoint=localhost:5555'], 2],
  [['peers', `provider=aws tag_key=a tag_value=b ${closed}`], 3],
])('%j exits with %i', async (args, code) => {
  expect(await invokeCommand(aws, [...args])).toMatchObject({ code });
});

test('prints the least-privilege policy for a command', async () => {
  const { stdout } = await invokeCommand(aws, ['policy', 'ls']);

  expect(JSON.parse(stdout)).toEqual({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Action: ['ec2:DescribeInstances'], Resource: '*' }],
  });
});

test('the policy for instance profiles only allows passing one role', async () => {
  const { stdout } = await invokeCommand(aws, ['policy', 'launch -instance-profile']);

  expect(JSON.parse(stdout).Statement[1]).toEqual({
    Effect: 'Allow',
    Action: ['iam:PassRole'],
    Resource: 'arn:aws:iam::*:role/tserf',
  });
});

/** The names of all commands, such as `ls` and `sg audit`. */
async function namesOf(commands: readonly CommandEntry[] = []): Promise<readonly string[]> {
  const names = commands.map(async ({ name, load }) => {
    const command = await load();
    if (command.commands === undefined) return [name];
    return (await namesOf(command.commands)).map((word) => `${name} ${word}`);
  });
  return (await Promise.all(names)).flat();
}

test('every command has a policy', async () => {
  const names = (await namesOf(aws.commands)).filter((name) => name !== 'policy');

  // Some commands need more permissions with a flag, such as "sg audit -apply".
  const plain = policyCommands.filter((name) => !name.includes(' -'));
  expect([...plain].sort()).toEqual([...names].sort());
});
