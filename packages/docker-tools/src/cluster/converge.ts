import { OperationError, pause, refuseAborted } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import type { ClusterNode } from '../inventory/find.js';
import { askAgent, askedAtOnce, type MemberView, pollMs, tellAgent, textOf } from './members.js';

/** The latest member list of each agent that answers, by the agent's name. */
type Views = ReadonlyMap<string, MemberView>;

/** What Serf and tserf log before they exit because the others know their name at another address. */
const lostNameVote = 'minority in name conflict resolution';

/**
 * Waits until each of `nodes` sees all of them alive, at their current addresses. Rejects with `OperationError` if a container
 * exits, or after `timeoutMs` with what each agent has seen.
 *
 * A container that restarts after a crash may get another address. The others accept it only after they have declared the old one
 * failed, and Serf exits if it meets them earlier. So such a node is started and joined again until they do.
 */
export async function waitForMembers(
  docker: Docker,
  nodes: readonly ClusterNode[],
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  const views = new Map<string, MemberView>();
  const aliveFor = (observer: ClusterNode) =>
    nodes.filter(({ name }) => seesAlive(views, observer.name, name)).length;
  let asked = nodes;
  for (;;) {
    await inParallel(asked, askedAtOnce, async (node) => {
      const { members } = await askAgent(docker, node, signal);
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
    // Whether an agent that has exited can be restarted depends on all the others.
    asked = views.size < nodes.length ? nodes : waiting;
    await pause(pollMs, signal);
    refuseAborted(signal);
  }
}

/** Whether `observer` lists `member` as alive, and at no other address than the member itself does. */
export function seesAlive(views: Views, observer: string, member: string): boolean {
  const isAlive = views.get(observer)?.get(member)?.status === 'alive';
  return isAlive && !staleObservers(views, member).includes(observer);
}

/** The agents that know `member` at another address than it has now. */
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

/** Without a join, the others would learn a new address only at the next periodic push/pull. */
async function announceAddress(docker: Docker, node: ClusterNode, views: Views): Promise<void> {
  const stale = staleObservers(views, node.name);
  if (stale.length === 0 || isListedAlive(views, stale, node.name)) return;
  const addresses = stale.flatMap((observer) => ownAddress(views, observer) ?? []);
  await tellAgent(docker, node, ['join', ...addresses]).catch((error) => {
    // The container has exited meanwhile, which the next round notices.
    if (statusOf(error) !== 409) throw error;
  });
}

/** Restarts an agent that lost the vote on its name. For any other exit, throws the end of the log, which is lost with the container. */
async function handleExit(
  docker: Docker,
  { name, containerId }: ClusterNode,
  views: Views,
  isLate: boolean,
): Promise<void> {
  const container = docker.getContainer(containerId);
  const { State } = await container.inspect();
  if (State.Running) return;
  const log = textOf(await container.logs({ stdout: true, stderr: true, tail: 20 })).trimEnd();
  if (isLate || !log.includes(lostNameVote)) {
    const text = `the agent of ${name} exited with code ${State.ExitCode}`;
    throw new OperationError('FAILED', log === '' ? text : `${text}:\n${log}`);
  }
  if (!isListedAlive(views, [...views.keys()], name)) await container.start();
}
