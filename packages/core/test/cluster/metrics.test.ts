import { afterEach, expect, test, vi } from 'vitest';
import { Cluster, type ClusterOptions } from '../../src/cluster/cluster.js';

const started: Cluster[] = [];
afterEach(async () => {
  await Promise.all(started.splice(0).map((cluster) => cluster.shutdown()));
});

async function start(node: string, options: ClusterOptions['swim'] = {}): Promise<Cluster> {
  const swim = { streamTimeoutMs: 10_000, ...options };
  const bind = '127.0.0.1:0';
  const cluster = await Cluster.start({ node, bind, profile: 'local', crashWatch: false, swim });
  started.push(cluster);
  return cluster;
}

const soon = { timeout: 15_000, interval: 10 };

/** Reads a node's metrics: counter totals, gauge values and sample counts. */
async function read(cluster: Cluster): Promise<Record<string, number>> {
  const values = (await cluster.metrics()).map((metric) => {
    const name = metric.label === undefined ? metric.name : `${metric.name}.${metric.label}`;
    if (metric.type === 'gauge') return [name, metric.value];
    return [name, metric.count];
  });
  return Object.fromEntries(values);
}

test('each operation is counted exactly once', async () => {
  // Disable probes and push/pulls. On a slow machine, a late ack would cause an extra connection
  // and an extra alive message, which would change the counts.
  const quiet = { probeIntervalMs: 0, pushPullIntervalMs: 0 };
  const [a, b] = await Promise.all([start('a', quiet), start('b', quiet)]);
  const { address, port } = a.local;

  await b.join([`${address}:${port}`]);
  await a.event('deploy', 'now');

  await vi.waitFor(() => expect(a.member('b')?.status).toBe('alive'), soon);
  // Wait for gossip to finish retransmitting, to check that duplicates aren't counted.
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  expect(await read(a)).toMatchObject({
    'serf.events': 1,
    'serf.events.deploy': 1,
    'serf.member.join': 2,
    'memberlist.msg.alive': 2,
    'memberlist.tcp.accept': 1,
    'memberlist.tcp.sent': 1,
  });
});
