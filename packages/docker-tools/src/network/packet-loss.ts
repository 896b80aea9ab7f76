import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { inParallel } from '../engine/in-parallel.js';
import type { ClusterNode } from '../inventory/find.js';
import { isProcessOf } from './host-interfaces.js';

/**
 * Drops packets between two groups of nodes, in both directions. The rules live in the containers'
 * network namespaces, so they disappear with the containers. Requires root, `nsenter` and iptables
 * on the Docker host. Rejects with `OperationError`.
 */
export async function dropPackets(
  docker: Engine,
  [one, other]: readonly [readonly ClusterNode[], readonly ClusterNode[]],
  percent: number,
): Promise<void> {
  const losses = [
    ...one.map((node) => ({ node, from: other })),
    ...other.map((node) => ({ node, from: one })),
  ];
  await inParallel(losses, 4, async ({ node, from }) => {
    const pid = await pidOf(docker, node);
    if (pid === undefined) {
      const text = `cannot reach the network of ${node.name} on ${docker.name}`;
      throw new OperationError('UNREACHABLE', text, {
        remedy: 'run this as root on the Docker host',
      });
    }
    try {
      await setRules(pid, lossRules(from, percent));
    } catch (error) {
      const { message, stderr } = error as ProgramError;
      const text = `cannot drop packets for ${node.name}: ${stderr?.trim() || message}`;
      throw new OperationError('FAILED', text, {
        cause: error,
        remedy: 'this requires nsenter, iptables and the xt_statistic kernel module',
      });
    }
  });
}

/** Removes all packet loss rules. */
export async function restorePackets(docker: Engine, nodes: readonly ClusterNode[]): Promise<void> {
  await inParallel(nodes, 4, async (node) => {
    const pid = await pidOf(docker, node);
    // Ignore errors: if the rules can't be changed now, none can have been added earlier either.
    if (pid !== undefined) await setRules(pid, []).catch(() => {});
  });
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

interface ProgramError extends Error {
  readonly stderr?: string;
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
