import { expect, vi } from 'vitest';
import { Cluster, type ClusterOptions } from '../../src/cluster/cluster.js';
import { joinHostPort } from '../../src/common/host-port.js';

// Tests with real sockets and threads are slow, so they only check that the components work
// together.

const started: Cluster[] = [];

/** Shuts down all started nodes. Call it in `afterEach`. */
export async function shutDownAll(): Promise<void> {
  await Promise.all(started.splice(0).map((cluster) => cluster.shutdown()));
}

export async function start(node: string, options: ClusterOptions = {}): Promise<Cluster> {
  // Raise the profile's one-second stream timeout, which can be too short on a busy machine.
  const swim = { streamTimeoutMs: 10_000 };
  const bind = '127.0.0.1:0';
  const cluster = await Cluster.start({ node, bind, profile: 'local', swim, ...options });
  started.push(cluster);
  return cluster;
}

export const addressOf = ({ local: { address, port } }: Cluster): string =>
  joinHostPort(address, port);

export const statuses = (cluster: Cluster) =>
  Object.fromEntries(cluster.members.map(({ name, status }) => [name, status]));

export const soon = { timeout: 15_000, interval: 10 };

/** Starts three nodes and joins them into a cluster. One of them uses a worker thread. */
export async function startThree(
  optionsOf: (name: string) => ClusterOptions = () => ({}),
): Promise<[Cluster, Cluster, Cluster]> {
  const a = await start('a', optionsOf('a'));
  const b = await start('b', { ...optionsOf('b'), join: [addressOf(a)], thread: false });
  const c = await start('c', { ...optionsOf('c'), join: [addressOf(b)], thread: false });
  await vi.waitFor(() => {
    for (const member of [a, b, c])
      expect(statuses(member)).toEqual({ a: 'alive', b: 'alive', c: 'alive' });
  }, soon);
  return [a, b, c];
}
