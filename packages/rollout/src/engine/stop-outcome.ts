// See docs/internals/protocol/rollouts.md, "Stops and starts".

import { byCodePoint } from '@tserf/agent/experimental';
import type { HistoryEntry } from '../protocol/history.js';
import { clipReason, sampleOf } from '../protocol/limits.js';
import type { Status } from '../protocol/status.js';
import type { ExpectedStops, StopOutcome } from '../protocol/stop.js';
import type { EngineParts } from './parts.js';
import { clusterStatus } from './status.js';

type NodeStatus = Status[number]['nodes'][number];

const pollMs = 500;

/**
 * How long to wait for a node that isn't working on the stop. A single reply may get lost, and a node
 * that has missed the stop gets it from a peer within about ten seconds.
 */
const patienceMs = { withProblem: 3_000, otherwise: 30_000 };

/** How long to wait for a node that says that it is working on the stop. */
const limitMs = 3_600_000;

/** Resolves once each node has stopped a resource, or has made no progress for too long. */
export async function awaitStop(
  parts: EngineParts,
  resource: string,
  expected: ExpectedStops,
): Promise<StopOutcome> {
  const { host } = parts;
  const beganMs = host.nowMs();
  const obstacles = new Map(expected.map(({ name, obstacle }) => [name, obstacle]));
  const names = new Set(obstacles.keys());
  const overtaken = `a later command has ended the stop (see "tserf ${host.kind.command} history ${resource}")`;
  const progressMs = new Map<string, number>();
  for (; ; await host.pause(pollMs)) {
    const { resources } = await clusterStatus(parts, { resource }, { withOutput: false });
    const statuses = new Map(resources[0]?.nodes.map((status) => [status.name, status]));
    const nowMs = host.nowMs();
    const hasEnded = parts.store.stopOf(resource) === undefined;
    for (const [name, status] of statuses) {
      names.add(name);
      if (status.phase !== undefined || hasStopped(status)) progressMs.set(name, nowMs);
    }

    const verdicts = [...names].sort(byCodePoint).map((name) => {
      const status = statuses.get(name);
      if (hasStopped(status)) return { name };
      if (hasEnded) return { name, reason: overtaken };
      const obstacle = obstacles.get(name);
      if (obstacle !== undefined) return { name, reason: obstacle };
      const reason = reasonIn(status);
      if (host.member(name)?.status !== 'alive')
        return { name, reason: `${reason} (it stops ${resource} when it is back)` };
      const waitMs = status?.problem ? patienceMs.withProblem : patienceMs.otherwise;
      return { name, reason, isAwaited: nowMs - (progressMs.get(name) ?? beganMs) < waitMs };
    });
    if (!verdicts.some(({ isAwaited }) => isAwaited) || nowMs - beganMs >= limitMs)
      return verdicts.map(({ name, reason }) => ({ name, reason }));
  }
}

/** Describes an outcome for the history. A stop is in force even if it hasn't stopped everything. */
export function stopSummary(
  outcome: StopOutcome,
): Pick<HistoryEntry, 'result' | 'reason' | 'nodes'> {
  const running = outcome.filter(({ reason }) => reason !== undefined);
  if (running.length === 0)
    return { result: 'succeeded', nodes: sampleOf(outcome.map(({ name }) => name)) };
  return {
    result: 'incomplete',
    reason: clipReason(running.map(({ name, reason }) => `${name}: ${reason}`).join('; ')),
    nodes: sampleOf(running.map(({ name }) => name)),
  };
}

function hasStopped(status: NodeStatus | undefined): boolean {
  return status?.stop !== undefined && status.isCurrent && status.phase === undefined;
}

function reasonIn(status: NodeStatus | undefined): string {
  if (status === undefined) return 'it is not responding';
  if (status.problem !== undefined) return status.problem;
  return status.phase === undefined
    ? 'it has not accepted the stop (see its log)'
    : `it is still busy (${status.phase})`;
}
