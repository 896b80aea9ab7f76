import { TestHandler } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import dns from '../../src/dns/index.js';

const key = { name: 'ddns', secret: 'c2VjcmV0' };

test.each([
  [{}, 'zone: must be a domain such as cluster.internal'],
  [{ zone: 'a..b' }, 'zone: must be a domain such as cluster.internal'],
  [
    { zone: 'a.test', listen: '0.0.0.0:53' },
    'listen: must be an IP address of this machine, without',
  ],
  [
    { zone: 'a.test', port: 'http' },
    'port: must be a port number from 1 to 65535 (to name the tag',
  ],
  [{ zone: 'a.test', ttl: '1.5s' }, 'ttl: must be whole seconds'],
  [
    { zone: 'a.test', reverse_zones: ['10.0.0.0/8'] },
    'reverse_zones.0: must be a domain such as 10.in-addr',
  ],
  [{ zone: 'a.test', reverse_zones: ['b.test'] }, 'reverse_zones.0: must be a reverse zone'],
  [
    { zone: 'a.test', update: { server: 'ns 1', key } },
    'update.server: must be the address of a DNS server',
  ],
  [
    { zone: 'a.test', update: { server: 'ns1' } },
    'update.key: must contain the name and the secret',
  ],
  [
    { zone: 'a.test', update: { server: 'ns1', key }, port: 53 },
    'port: has no effect together with update',
  ],
])('%j is invalid', async (options, message) => {
  await expect(TestHandler.start(dns, { options: options as never })).rejects.toThrow(message);
});

test('an invalid secret is not shown', async () => {
  const update = { server: 'ns1', key: { name: 'ddns', secret: 'hunter2!' } };

  const error = await TestHandler.start(dns, { options: { zone: 'a.test', update } }).catch(String);

  expect(error).toContain('update.key.secret: must be the secret of the key in base64');
  expect(error).not.toContain('hunter2');
});
