// See docs/internals/protocol/rollouts.md, "Watching until the commit".

import {
  isFaulty,
  isUnsettled,
  type ObservedAvailability,
  renewMs,
} from '@tserf/agent/experimental';
import type { MessageReply } from '../protocol/messages.js';
import { pluginSilenceMs } from './step-machine.js';

/** How long a check that the coordinator requests must keep failing. One failure is not enough. */
const failingMs = 1_000;

/** How often a node that has the version reports. Large rollouts ask less often. */
export function watchIntervalMs(nodeCount: number): number {
  return Math.min(renewMs, Math.max(2_000, 10 * nodeCount));
}

/** What a node that has the version says about itself. */
export interface Observation {
  /** When the request was sent. */
  readonly atMs: number;
  readonly availability: ObservedAvailability;
  readonly reason?: string | undefined;
  /** Whether the agent's last check has failed. */
  readonly isFailing?: boolean | undefined;
  readonly check: MessageReply<'check'>;
}

/** What the observations of one node add up to. */
export interface WatchState {
  /** The time of the last observation in which everything passed. */
  readonly passedMs: number;
  /** The time of the first observation after that one. */
  readonly doubtedMs?: number | undefined;
  /** When a check first failed since then. */
  readonly failedMs?: number | undefined;
  /** Why the node counts as down, whatever its agent reports. */
  readonly problem?: string | undefined;
  /** Why the node counts as failed, although its service may still be serving. */
  readonly companionProblem?: string | undefined;
}

export const unobserved: WatchState = { passedMs: Number.NEGATIVE_INFINITY };

export function afterObservation(state: WatchState, observation: Observation): WatchState {
  const { atMs, availability, check, reason = 'it does not report its health' } = observation;
  const hasFailed = observation.isFailing || isFaulty(availability) || check.status === 'failed';
  if (!hasFailed && !isUnsettled(availability) && check.status !== 'running')
    return { passedMs: atMs };

  const { doubtedMs = atMs, failedMs = hasFailed ? atMs : undefined } = state;
  const next = { ...state, doubtedMs, failedMs };
  if (check.status === 'failed' && atMs - (failedMs ?? atMs) >= failingMs)
    return { ...next, [check.isCompanion ? 'companionProblem' : 'problem']: check.reason };
  return atMs - doubtedMs > pluginSilenceMs ? { ...next, problem: reason } : next;
}

interface Reporter {
  hasReportedSince(ms: number): boolean;
  refresh(): void;
}

/**
 * Collects one new report from each node before a batch or the commit. Reports are compared with
 * the start of the round, because those of a thousand nodes are never all recent at once.
 */
export class Round {
  #open: { readonly purpose: 'apply' | 'commit'; readonly beganMs: number } | undefined;

  /** Starts a round for this purpose unless one is open, and returns whether it is complete. */
  collect(purpose: 'apply' | 'commit', nodes: readonly Reporter[], nowMs: number): boolean {
    if (this.#open?.purpose !== purpose) {
      this.#open = { purpose, beganMs: nowMs };
      for (const node of nodes) node.refresh();
    }
    const { beganMs } = this.#open;
    return nodes.every((node) => node.hasReportedSince(beganMs));
  }

  close(): void {
    this.#open = undefined;
  }
}
