import { OperationError, pause, throwIfAborted } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import type { ClusterNode } from '../inventory/find.js';
import {
  type MemberView,
  pollAgent,
  pollConcurrency,
  pollMs,
  runOnAgent,
  textOf,
} from './members.js';

/** The latest member list of each responsive agent, keyed by agent name. */
type Views = ReadonlyMap<string, MemberView>;

/**
 * Serf and tserf log this before exiting when the cluster knows their name at a different address.
 */
const nameConflictMessage = 'minority in name conflict resolution';

/** tserf logs this before exiting when it has `handlers` or `operators`, and no key. */
const missingKeyMessage = 'needs a gossip key';

const missingKeyRemedy =
  'only a new cluster can get a key: run "tserf docker cluster up" with -encrypt -recreate';

/**
 * Waits until every node sees all `nodes` alive at their current addresses. Rejects with
 * `OperationError` if a container exits, or after `timeoutMs` with a summary of each agent's view.
 *
 * A container that restarts after a crash may get a new address. The others accept it only after
 * declaring the old one failed, and Serf exits if it contacts them before then. Such a node is
 * restarted and rejoined until it is accepted.
 */
export async function waitForMembers(
  docker: Engine,
  nodes: readonly ClusterNode[],
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  const views = new Map<string, MemberView>();
  const aliveFor = (observer: ClusterNode) =>
    nodes.filter(({ name }) => seesAlive(views, observer.name, name)).length;
  let toPoll = nodes;
  for (;;) {
    await inParallel(toPoll, pollConcurrency, async (node) => {
      const { members } = await pollAgent(docker, node, signal);
      if (members === undefined) views.delete(node.name);
      else views.set(node.name, members);
    });
    const waiting = nodes.filter(
      (node) => aliveFor(node) < nodes.length || staleObservers(views, node.name).length > 0,
    );
    if (waiting.length === 0) return;
    const isLate = performance.now() > deadline;
    for (const node of waiting) {
      if (views.has(node.name)) await announceAddress(docker, node, views);
      else await handleExit(docker, node, views, isLate);
    }
    if (isLate) {
      const seen = waiting.map((node) => `${node.name} sees ${aliveFor(node)}`).join(', ');
      const seconds = Math.round(timeoutMs / 1_000);
      throw new OperationError(
        'TIMEOUT',
        `after ${seconds} s, not all agents see ${nodes.length} members alive: ${seen}`,
      );
    }
    // If any agent didn't respond, poll all of them again, because their views determine when an
    // exited agent can be restarted.
    toPoll = views.size < nodes.length ? nodes : waiting;
    await pause(pollMs, signal);
    throwIfAborted(signal);
  }
}

/** Whether `observer` lists `member` as alive at the address that the member itself reports. */
export function seesAlive(views: Views, observer: string, member: string): boolean {
  const isAlive = views.get(observer)?.get(member)?.status === 'alive';
  return isAlive && !staleObservers(views, member).includes(observer);
}

/** Returns the agents that have an outdated address for `member`. */
function staleObservers(views: Views, member: string): string[] {
  const own = ownAddress(views, member);
  if (own === undefined) return [];
  return [...views]
    .filter(([, view]) => (view.get(member)?.address ?? own) !== own)
    .map(([observer]) => observer);
}

function ownAddress(views: Views, member: string): string | undefined {
  return views.get(member)?.get(member)?.address;
}

function isListedAlive(views: Views, observers: readonly string[], member: string): boolean {
  return observers.some((observer) => views.get(observer)?.get(member)?.status === 'alive');
}

/**
 * Makes a node rejoin to announce its new address. Otherwise, the others would learn it only at the
 * next periodic push/pull.
 */
async function announceAddress(docker: Engine, node: ClusterNode, views: Views): Promise<void> {
  const stale = staleObservers(views, node.name);
  if (stale.length === 0 || isListedAlive(views, stale, node.name)) return;
  const addresses = stale.flatMap((observer) => ownAddress(views, observer) ?? []);
  await runOnAgent(docker, node, ['join', ...addresses]).catch((error) => {
    // The container has exited in the meantime. The next round handles that.
    if (statusOf(error) !== 409) throw error;
  });
}

/**
 * Restarts an agent that lost a name conflict. For any other exit, throws an error with the tail of
 * the log, which would otherwise be lost with the container.
 */
async function handleExit(
  docker: Engine,
  { name, containerId }: ClusterNode,
  views: Views,
  isLate: boolean,
): Promise<void> {
  const container = docker.getContainer(containerId);
  const { State } = await container.inspect();
  if (State.Running) return;
  const log = textOf(await container.logs({ stdout: true, stderr: true, tail: 20 })).trimEnd();
  if (isLate || !log.includes(nameConflictMessage)) {
    const text = `the agent in ${name} exited with code ${State.ExitCode}`;
    throw new OperationError('FAILED', log === '' ? text : `${text}:\n${log}`, {
      remedy: log.includes(missingKeyMessage) ? missingKeyRemedy : undefined,
    });
  }
  if (!isListedAlive(views, [...views.keys()], name)) await container.start();
}
