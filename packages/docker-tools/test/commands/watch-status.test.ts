import type { View } from '@tserf/command/terminal';
import { noColors } from '@tserf/command/terminal';
import { expect, test } from 'vitest';
import type { ClusterStatus, NodeStatus } from '../../src/cluster/status.js';
import { renderStatus } from '../../src/commands/common/watch-status.js';

const size = { columns: 120, rows: 24 };

function sample(
  atMs: number,
  ...nodes: readonly Partial<NodeStatus>[]
): View<ClusterStatus>['sample'] {
  const all = nodes.map((node, at) => ({
    index: at + 1,
    name: `lab-00${at + 1}`,
    containerId: '7093858e60e4',
    state: 'running',
    address: '172.18.0.2',
    published: [],
    health: 'healthy',
    veth: 'veth1',
    traffic: undefined,
    askedOthers: 1,
    seenAliveBy: 1,
    ...node,
  }));
  const cluster = {
    name: 'lab',
    settings: undefined,
    network: undefined,
    volume: undefined,
    isNetworkTrusted: false,
  };
  return { status: { ...cluster, nodes: all, isComplete: true }, atMs };
}

const traffic = (packets: number) => ({
  sentPackets: packets,
  sentBytes: 0,
  receivedPackets: 2 * packets,
  receivedBytes: 0,
});

test('shows how many packets a node sends and receives per second', () => {
  const last = sample(0, { traffic: traffic(100) });
  const next = sample(2_000, { traffic: traffic(110) });

  const lines = renderStatus({ sample: next, last, clock: '10:00:00' }, size, noColors);

  expect(lines[0]).toBe('lab · all agents see all members as alive');
  expect(lines[2]).toMatch(/VETH +SENT +RECEIVED +SEEN ALIVE BY$/);
  expect(lines[3]).toMatch(/^lab-001 .* veth1 +5 +10 +1 of 1$/);
});

test('does not compare the counters of different interfaces', () => {
  const last = sample(0, { traffic: traffic(100) });
  const restarted = sample(1_000, { traffic: traffic(3), veth: 'veth2' });

  const lines = renderStatus({ sample: restarted, last, clock: '10:00:00' }, size, noColors);

  expect(lines[3]).toMatch(/ veth2 +1 of 1$/);
});

test('a small terminal shows the first nodes and the key hints', () => {
  const crowd = sample(0, {}, {}, {}, {});

  const lines = renderStatus(
    { sample: crowd, last: undefined, clock: '10:00:00' },
    { columns: 30, rows: 7 },
    noColors,
  );

  expect(lines).toHaveLength(7);
  expect(lines.filter((line) => line.startsWith('lab-00'))).toHaveLength(2);
  expect(lines.at(-1)).toMatch(/^10:00:00/);
});
