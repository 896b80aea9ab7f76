import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { inParallel } from '../engine/in-parallel.js';
import type { ClusterNode } from '../inventory/find.js';
import { isProcessOf } from './host-interfaces.js';

/**
 * Lets packets between two groups of nodes get lost, in both directions. The rules are in the network namespaces of the
 * containers, so they disappear with them. Needs root, `nsenter` and iptables on the machine of the engine. Rejects with
 * `OperationError`.
 */
export async function losePackets(
  docker: Docker,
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
      throw new OperationError('UNREACHABLE', `cannot reach the network of ${node.name}`, {
        remedy: 'run this as root, on the machine of the engine',
      });
    }
    try {
      await setRules(pid, lossRules(from, percent));
    } catch (error) {
      const { message, stderr } = error as ProgramError;
      const text = `cannot lose packets of ${node.name}: ${stderr?.trim() || message}`;
      throw new OperationError('FAILED', text, {
        cause: error,
        remedy:
          'this needs nsenter and iptables, and a kernel with the match "statistic" (xt_statistic)',
      });
    }
  });
}

/** Ends all losses. */
export async function restorePackets(docker: Docker, nodes: readonly ClusterNode[]): Promise<void> {
  await inParallel(nodes, 4, async (node) => {
    const pid = await pidOf(docker, node);
    // Where the rules cannot be changed, this process has created none, either.
    if (pid !== undefined) await setRules(pid, []).catch(() => {});
  });
}

/** The agent's process; `undefined` if it does not run, or if this process may not enter its network. */
async function pidOf(docker: Docker, { containerId }: ClusterNode): Promise<number | undefined> {
  if (process.getuid?.() !== 0) return undefined;
  const { Pid } = (await docker.getContainer(containerId).inspect()).State;
  return Pid !== 0 && (await isProcessOf(Pid, containerId)) ? Pid : undefined;
}

/** Packets are dropped where they arrive: a sender would get an error for what is dropped on its way out. */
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
 * Replaces all rules of a container's packet filter. Containers of clusters have no others: they may not make any, and Docker's
 * own are in another table.
 */
async function setRules(pid: number, rules: readonly string[]): Promise<void> {
  const table = ['*filter', ':INPUT ACCEPT', ':FORWARD ACCEPT', ':OUTPUT ACCEPT', ...rules];
  const running = promisify(execFile)('nsenter', [
    `--net=/proc/${pid}/ns/net`,
    'iptables-restore',
    '-w',
  ]);
  // If the program does not start, its exit is the error to report.
  running.child.stdin?.on('error', () => {}).end(`${table.join('\n')}\nCOMMIT\n`);
  await running;
}
