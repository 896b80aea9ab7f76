import { checkSchema, runCheck } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { refusalFor } from '../../src/uptime/allowed-addresses.js';

const refusal = refusalFor('10.0.0.1', ['10.1.0.0/16']);

test.for(['93.184.216.34', '2001:4860:4860::8888', '10.1.2.3'])('%s is contacted', (address) => {
  expect(refusal(address)).toBeUndefined();
});

test.for([
  '169.254.169.254',
  '::ffff:169.254.169.254',
  '168.63.129.16',
  'fd00:ec2::254',
  '10.0.0.2',
  'fe80::1%eth0',
  '::',
  '0.0.0.0',
])('%s is refused, also in a cluster on loopback', (address) => {
  expect(refusalFor('127.0.0.1', [])(address)).toContain('not a public address');
});

test.for([
  'http://127.0.0.1:1/',
  'https://localhost:1/',
  'tcp://[::ffff:7f00:1]:1',
  'http://0x7f.1:1/',
])('loopback is refused as %s', async (address) => {
  const options = { signal: new AbortController().signal, refusal };

  await expect(runCheck(checkSchema.parse(address), options)).rejects.toThrow(
    'not a public address',
  );
});
