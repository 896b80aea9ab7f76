import { hostname } from 'node:os';
import { expect, test } from 'vitest';
import type { ClusterOptions } from '../../src/cluster/cluster.js';
import { resolveOptions } from '../../src/cluster/cluster-options.js';

const key = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=';

test("by default a node listens on Serf's port on all interfaces and is named after the host", async () => {
  expect(await resolveOptions({ trustedNetwork: true })).toEqual({
    node: hostname(),
    bind: { host: '0.0.0.0', port: 7946 },
    advertise: undefined,
    tags: {},
    protocol: 5,
    profile: 'lan',
    swim: {},
    serf: {},
    keys: [],
    keyringFile: undefined,
    compression: true,
    crashWatch: true,
    followsAddress: false,
    label: '',
    allowedNetworks: [],
    seeds: [],
    snapshotFile: undefined,
    rejoinAfterLeave: false,
    startOffline: false,
    maxBlockedMs: 5_000,
  });
});

test.each<ClusterOptions>([
  {},
  { encryptionKey: undefined },
  { encryptionKey: '' },
  { bind: ':7946', trustedNetwork: false },
  { bind: '[::]:7946' },
  { bind: '10.0.0.5', allowedNetworks: ['10.0.0.0/8'] },
])('a node that other machines can reach needs a key: %j', async (options) => {
  await expect(resolveOptions(options)).rejects.toMatchObject({
    code: 'NO_KEY',
    message: expect.stringMatching(/openssl rand -base64 32.*trustedNetwork: true/),
  });
});

test.each<ClusterOptions>([
  { bind: '127.0.0.1' },
  { bind: '127.0.0.2', encryptionKey: '' },
  { bind: 'localhost', advertise: '10.0.0.5' },
  { bind: '[::1]:0' },
  { trustedNetwork: true, encryptionKey: '' },
])('on loopback or a trusted network, a node needs no key: %j', async (options) => {
  expect((await resolveOptions(options)).keys).toEqual([]);
});

test('a key is used even on a trusted network', async () => {
  expect((await resolveOptions({ trustedNetwork: true, encryptionKey: key })).keys).toHaveLength(1);
});

test('addresses, keys and overrides are resolved', async () => {
  const options = await resolveOptions({
    bind: 'localhost:0',
    advertise: '10.0.0.1',
    encryptionKey: key,
    profile: 'wan',
    swim: { gossipNodes: 5, probeIntervalMs: undefined as never },
    serf: { reapIntervalMs: 1 },
  });

  expect(options).toMatchObject({
    bind: { host: '127.0.0.1', port: 0 },
    advertise: { host: '10.0.0.1', port: 7946 },
    profile: 'wan',
    swim: { gossipNodes: 5 },
    serf: { reapIntervalMs: 1 },
  });
  expect(options.swim).not.toHaveProperty('probeIntervalMs');
  expect(options.keys[0]).toHaveLength(32);
});

test.each<[ClusterOptions | Record<string, unknown>, string, string | RegExp]>([
  [{ nod: 'a' }, 'BAD_OPTION', "unknown option 'nod', did you mean 'node'?"],
  [{ serf: { seeds: '10.0.0.5' } }, 'BAD_OPTION', 'serf.seeds must be an array, got string'],
  [{ join: '10.0.0.5' }, 'BAD_OPTION', 'join must be an array, got string'],
  [{ trustedNetwork: 'false' }, 'BAD_OPTION', 'trustedNetwork must be true or false, got string'],
  [{ node: 5 }, 'BAD_OPTION', 'node must be a string, got number'],
  [{ label: 5 }, 'BAD_OPTION', 'label must be a string, got number'],
  [{ compression: 'no' }, 'BAD_OPTION', 'compression must be true or false, got string'],
  [{ protocol: 4.5 }, 'BAD_OPTION', 'protocol must be a whole number, got 4.5'],
  [{ swim: null }, 'BAD_OPTION', 'swim must be an object, got null'],
  [{ serf: 5 }, 'BAD_OPTION', 'serf must be an object, got number'],
  [{ tags: ['web'] }, 'BAD_OPTION', 'tags must be an object, got array'],
  [{ tags: new Map([['role', 'web']]) }, 'BAD_OPTION', 'tags must be an object, got Map'],
  [
    { swim: { gossipIntervalMs: 0.001 } },
    'BAD_OPTION',
    'swim.gossipIntervalMs must be 0, or at least 1 millisecond; got 0.001',
  ],
  [{ onEvent: 'log' }, 'BAD_OPTION', 'onEvent must be a function'],
  [{ logger: { log: () => 0 } }, 'BAD_OPTION', 'logger.debug must be a function'],
  [null as never, 'BAD_OPTION', 'options must be an object, got null'],
  [{ serf: { tags: {} } }, 'BAD_OPTION', /^unknown option 'serf.tags'/],
  [{ node: '' }, 'BAD_OPTION', /^node: /],
  [{ node: 'a\x07' }, 'BAD_OPTION', /^node: /],
  [{ bind: '::1' }, 'BAD_OPTION', 'Invalid bind address: address ::1: too many colons in address'],
  [{ advertise: 'x]:1' }, 'BAD_OPTION', /^Invalid advertise address: /],
  [{ tags: { a: 1 } }, 'BAD_OPTION', 'tags.a must be a string, got number'],
  [
    { encryptionKey: 'abc' },
    'BAD_KEY',
    'Invalid encryption key: illegal base64 data at input byte 0',
  ],
  [
    { encryptionKey: key, keyringFile: 'x' },
    'BAD_KEYRING_FILE',
    'Encryption key not allowed while using a keyring',
  ],
  [{ keyringFile: '/no/file' }, 'BAD_KEYRING_FILE', 'stat /no/file: no such file or directory'],
  [{ profile: 'moon' }, 'BAD_OPTION', 'Unknown profile: moon'],
  [{ profile: 'toString' }, 'BAD_OPTION', 'Unknown profile: toString'],
  [{ label: 'x'.repeat(256) }, 'BAD_OPTION', 'label must be at most 255 bytes, got 256'],
  [{ allowedNetworks: '10.0.0.0/8' }, 'BAD_OPTION', 'allowedNetworks must be an array, got string'],
  [
    { allowedNetworks: ['10.0.0.0/99'] },
    'BAD_OPTION',
    /^allowedNetworks: invalid network "10\.0\.0\.0\/99"/,
  ],
  [{ swim: { probeMs: 1 } }, 'BAD_OPTION', /^unknown option 'swim.probeMs'/],
  [
    { swim: { gossipNodes: Number.NaN } },
    'BAD_OPTION',
    'swim.gossipNodes must be a whole number, 0 or more; got NaN',
  ],
  [
    { swim: { retransmitMult: 0 } },
    'BAD_OPTION',
    'swim.retransmitMult must be a whole number, 1 or more; got 0',
  ],
  [
    { serf: { reapIntervalMs: -1 } },
    'BAD_OPTION',
    'serf.reapIntervalMs must be 0, or at least 1 millisecond; got -1',
  ],
  [
    { serf: { disableCoordinates: 1 as unknown as boolean } },
    'BAD_OPTION',
    'serf.disableCoordinates must be true or false; got 1',
  ],
  [
    { swim: { probeTimeoutMs: 1_000 } },
    'BAD_OPTION',
    /^swim\.probeTimeoutMs \(1000\) must be shorter than swim\.probeIntervalMs \(1000\)/,
  ],
])('%j is rejected with %s', async (options, code, message) => {
  const error: unknown = await resolveOptions(options).catch((reason: unknown) => reason);

  expect(error).toMatchObject({ name: 'ClusterError', code });
  expect((error as Error).message).toMatch(message);
});
