import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { inParallel } from '../engine/in-parallel.js';
import type { Cluster, ClusterNode } from '../inventory/find.js';
import { isProcessOf } from './host-interfaces.js';
import { forgetLoss, lossyNodes, recordLoss } from './loss-records.js';

type Nodes = Pick<Cluster, 'name' | 'nodes'>;

/**
 * Drops packets between two groups of nodes, in both directions. The rules live in the containers'
 * network namespaces, so they disappear with the containers. Requires root, `nsenter` and iptables
 * on the Docker host. Rejects with `OperationError`.
 */
export async function dropPackets(
  docker: Engine,
  cluster: string,
  [one, other]: readonly [readonly ClusterNode[], readonly ClusterNode[]],
  percent: number,
): Promise<void> {
  const losses = [
    ...one.map((node) => ({ node, from: other })),
    ...other.map((node) => ({ node, from: one })),
  ];
  const drop = async (node: ClusterNode, rules: readonly string[]) => {
    const pid = await requirePid(docker, node);
    await setRules(pid, rules).catch((cause) => {
      const text = `cannot drop packets for ${node.name}: ${outputOf(cause)}`;
      throw new OperationError('FAILED', text, {
        cause,
        remedy: 'this requires nsenter, iptables and the xt_statistic kernel module',
      });
    });
  };
  // Try it first, because a record could not be cleared on a machine that can't change rules.
  for (const node of one.slice(0, 1)) await drop(node, []);
  await recordLoss(docker, cluster, [...one, ...other]);
  await inParallel(losses, 4, ({ node, from }) => drop(node, lossRules(from, percent)));
}

/** Removes all packet loss rules. Rejects with `OperationError` if any remain. */
export async function restorePackets(docker: Engine, cluster: Nodes): Promise<void> {
  const lossy = await checkRestorable(docker, cluster);
  await inParallel(cluster.nodes, 4, async (node) => {
    const pid = await pidOf(docker, node);
    if (pid === undefined) return;
    // Rules from an earlier version have no record, so this is tried for every node. For one without
    // a record, a failure only means that this machine lacks the programs that add rules.
    await setRules(pid, []).catch((cause) => {
      if (!lossy.includes(node)) return;
      const text = `cannot end the packet loss of ${node.name}: ${outputOf(cause)}`;
      throw new OperationError('FAILED', text, { cause, remedy: restartRemedy(lossy) });
    });
  });
  await forgetLoss(docker, cluster.name);
}

/**
 * Returns the nodes that have rules. Rejects with `OperationError` if this process can't reach their
 * networks.
 */
export async function checkRestorable(
  docker: Engine,
  cluster: Nodes,
): Promise<readonly ClusterNode[]> {
  const lossy = await lossyNodes(docker, cluster);
  const pids = await inParallel(lossy, 4, (node) => pidOf(docker, node));
  if (!pids.includes(undefined)) return lossy;
  const text = `${cluster.name} still drops packets, which only root on the Docker host can undo`;
  throw new OperationError('UNREACHABLE', text, {
    remedy: `run this as root there, or ${restartRemedy(lossy)}`,
  });
}

function restartRemedy(nodes: readonly ClusterNode[]): string {
  return `restart the containers first: docker restart ${nodes.map(({ name }) => name).join(' ')}`;
}

async function requirePid(docker: Engine, node: ClusterNode): Promise<number> {
  const pid = await pidOf(docker, node);
  if (pid !== undefined) return pid;
  const text = `cannot reach the network of ${node.name} on ${docker.name}`;
  throw new OperationError('UNREACHABLE', text, { remedy: 'run this as root on the Docker host' });
}

/**
 * Returns the container's PID, or `undefined` if it isn't running or we can't enter its network
 * namespace.
 */
async function pidOf(docker: Engine, { containerId }: ClusterNode): Promise<number | undefined> {
  if (process.getuid?.() !== 0) return undefined;
  const { Pid } = (await docker.getContainer(containerId).inspect()).State;
  return Pid !== 0 && (await isProcessOf(Pid, containerId)) ? Pid : undefined;
}

/**
 * Builds the packet loss rules. Packets are dropped on input, because dropping them on output would
 * give the sender an error.
 */
function lossRules(from: readonly ClusterNode[], percent: number): readonly string[] {
  const chance = percent < 100 ? ` -m statistic --mode random --probability ${percent / 100}` : '';
  return from.flatMap(({ address }) =>
    address === undefined ? [] : [`-A INPUT -s ${address}${chance} -j DROP`],
  );
}

function outputOf({ stderr, message }: Error & { readonly stderr?: string }): string {
  return stderr?.trim() || message;
}

/**
 * Replaces all rules in a container's filter table. There are no other rules to preserve, because
 * cluster containers can't add any and Docker's own are in a different table.
 */
async function setRules(pid: number, rules: readonly string[]): Promise<void> {
  const table = ['*filter', ':INPUT ACCEPT', ':FORWARD ACCEPT', ':OUTPUT ACCEPT', ...rules];
  const running = promisify(execFile)('nsenter', [
    `--net=/proc/${pid}/ns/net`,
    'iptables-restore',
    '-w',
  ]);
  // Ignore write errors. If the process fails to start, its exit is the error to report.
  running.child.stdin?.on('error', () => {}).end(`${table.join('\n')}\nCOMMIT\n`);
  await running;
}
