import { expect, test } from 'vitest';
import { parseSshAddress } from '../src/ssh/address.js';

test.each([
  ['ssh://balancer', '-- balancer', undefined],
  ['ssh://ada@corp.example@Web_1:2222/', '-l ada@corp.example -p 2222 -- Web_1', undefined],
  ['ssh://[2001:db8::5]:22/srv/my agent.sock', '-p 22 -- 2001:db8::5', '/srv/my agent.sock'],
  ['ssh://ada@[fe80::1%eth0]', '-l ada -- fe80::1%eth0', undefined],
] as const)('converts %s to ssh arguments', (address, args, socket) => {
  expect(parseSshAddress(address)).toMatchObject({ destination: args.split(' '), socket });
});

test.each([
  '',
  '-oProxyCommand=id',
  '-lroot@web',
  'ada@-V',
  '`id`',
  'a b',
  '::1',
  'ada:secret@web',
])('ssh://%s is rejected', (rest) => {
  expect(() => parseSshAddress(`ssh://${rest}`)).toThrow(/^invalid SSH address(?!.*secret)/);
});
