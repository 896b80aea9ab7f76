import { expect, test } from 'vitest';
import { containerOptions } from '../../src/cluster/container.js';
import {
  type ClusterSettings,
  checkCluster,
  checkSettings,
  differences,
} from '../../src/inventory/settings.js';

test.each([
  ['', 3],
  ['-lab', 3],
  ['my lab', 3],
  ['x'.repeat(60), 3],
  ['lab', 0],
  ['lab', 251],
  ['lab', 1.5],
])('rejects the name "%s" with %d nodes', (name, nodes) => {
  expect(() => checkCluster(name, nodes)).toThrow(/^invalid (cluster name|number)/);
});

test('names each setting that differs', () => {
  const actual = { image: 'serf', memoryMib: 64, agentArgs: ['-tag=a=b'] };

  expect(differences({ ...actual }, actual)).toEqual([]);
  expect(differences({ image: 'tserf:1', agentArgs: ['-tag=a=b'] }, actual)).toEqual([
    'image: "serf" instead of "tserf:1"',
    'memoryMib: 64 instead of the default',
  ]);
});

test('every node joins through the first three, except itself', () => {
  const joined = [1, 2, 3, 4].map((index) => joinsOf(index, { image: 'serf' }));

  expect(joined).toEqual([
    ['lab-002', 'lab-003'],
    ['lab-001', 'lab-003'],
    ['lab-001', 'lab-002'],
    ['lab-001', 'lab-002', 'lab-003'],
  ]);
});

test('the node name prefix and the number of seeds are configurable', () => {
  expect(joinsOf(2, { image: 'serf', nodePrefix: 'web', seeds: 1 })).toEqual(['web-001']);
});

test('a small cluster lists only existing nodes as seeds', () => {
  expect(joinsOf(2, { image: 'serf' }, 2)).toEqual(['lab-001']);
});

test('ports are published on loopback only, and RPC reads its token from a file', () => {
  const { Cmd, Env, HostConfig } = containerOptions('lab', 1, 3, {
    image: 'serf',
    publish: ['rpc'],
  });

  expect(HostConfig?.PortBindings).toEqual({
    '7373/tcp': [{ HostIp: '127.0.0.1', HostPort: '' }],
  });
  expect(Cmd).toContain('-rpc-addr=0.0.0.0:7373');
  expect(Cmd).toContain('-config-file=/run/tserf-secrets/secrets.json');
  expect(Env).toEqual(['TSERF_RPC_AUTH_FILE=/run/tserf-secrets/rpc-token']);
});

test('by default, nothing is published and no volume is needed', () => {
  const { Env, HostConfig } = containerOptions('lab', 1, 3, { image: 'serf' });

  expect(HostConfig).toMatchObject({ PortBindings: {}, Mounts: [] });
  expect(Env).toEqual([]);
});

test.each([
  [{ nodePrefix: 'my web' }, /^invalid node name prefix: "my web"/],
  [{ seeds: 4 }, /^invalid number of seeds: 4/],
  [{ publishAddress: 'localhost' }, /^invalid address for published ports: "localhost"/],
])('rejects the settings %j', (settings, message) => {
  expect(() => checkSettings({ image: 'serf', ...settings })).toThrow(message);
});

/** Returns the seeds that this node joins through. */
function joinsOf(index: number, settings: ClusterSettings, nodes = 3): readonly string[] {
  const { Cmd = [] } = containerOptions('lab', index, nodes, settings);
  return Cmd.flatMap((word) => /^-retry-join=(.*)/.exec(word)?.[1] ?? []);
}
