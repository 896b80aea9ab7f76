import { Cluster, type ClusterOptions } from '../../src/cluster/cluster.js';
import { type FakeHost, hosts } from './fake-engine.js';

/** Starts a cluster on a fake engine and returns both. */
export async function start(
  options: ClusterOptions = {},
): Promise<{ cluster: Cluster; host: FakeHost }> {
  const cluster = await Cluster.start({ node: 'me', bind: '127.0.0.1', ...options });
  const host = hosts[0];
  if (host === undefined) throw new Error('no engine was started');
  return { cluster, host };
}
