import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { command as aws } from '../../src/commands/index.js';

test.each([
  ['ls', '-region='],
  ['ips', '-cluster='],
  ['sg audit', '-vpc='],
  ['launch', '-sg=lab', '-sg='],
])('tserf aws %s rejects an empty flag value', async (command, ...flags) => {
  // If the flag were accepted, the command would fail to connect to this address.
  const endpoint = '-endpoint-url=http://127.0.0.1:1';
  const { code, stderr } = await invokeCommand(aws, [...command.split(' '), ...flags, endpoint]);

  expect(stderr).toMatch(/^Error: -(region|cluster|vpc|sg) is empty$/m);
  expect(code).toBe(2);
});

test.each(['ls', 'ips', 'launch'])('tserf aws %s rejects a tag without a name', async (command) => {
  const { code, stderr } = await invokeCommand(aws, [command, '-tag==web']);

  expect(stderr).toMatch(/^invalid value "=web" for flag -tag: expected NAME=VALUE$/m);
  expect(code).toBe(2);
});
