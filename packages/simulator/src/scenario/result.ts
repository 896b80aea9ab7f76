import type { KeyReport, MemberEventType, SerfMember } from '@tserf/core/pure';
import type { Violation } from '../invariants/violation.js';
import type { NetworkCounters } from '../network/network.js';
import type { Scenario } from './scenario.js';

/** A member event that one node delivered to its application. */
export interface Observation {
  readonly atMs: number;
  readonly node: string;
  readonly type: MemberEventType;
  readonly member: string;
}

/** A user event that one node delivered to its application. */
export interface Delivery {
  readonly atMs: number;
  readonly node: string;
  readonly name: string;
}

/** A watcher saw the process of a member end, and declared it failed without a suspicion. */
export interface Verdict {
  readonly atMs: number;
  readonly node: string;
  readonly member: string;
  /** The second watcher, unless there was no other tserf member. */
  readonly confirmedBy: string | undefined;
}

/** The result of a query. */
export interface QueryOutcome {
  readonly node: string;
  readonly name: string;
  readonly startedMs: number;
  /** The query's deadline, according to its node. */
  readonly deadlineMs: number;
  /** The members that acked and responded, in order. */
  readonly acks: readonly string[];
  readonly responses: readonly string[];
  /** When the query finished, or `undefined` if its node stopped first. */
  readonly endedMs: number | undefined;
  readonly early: boolean;
}

/** The members' responses to a key operation. */
export interface KeyOutcome {
  readonly node: string;
  readonly report: KeyReport;
}

/** The result of a run. */
export interface Result {
  readonly scenario: Scenario;
  readonly seed: number;
  /** A hash of the whole history. It is the same for the same scenario and seed. */
  readonly hash: string;
  /** The virtual time at the end. */
  readonly endMs: number;
  /** The number of inputs that nodes handled. */
  readonly steps: number;
  /**
   * The time from the end of the faults until all views agreed; absent if they did not, or were not
   * compared.
   */
  readonly agreedAfterMs: number | undefined;
  /** Violated invariants. The run stops at the first step that violates one. */
  readonly violations: readonly Violation[];
  readonly events: readonly Observation[];
  readonly deliveries: readonly Delivery[];
  readonly verdicts: readonly Verdict[];
  readonly queries: readonly QueryOutcome[];
  readonly keys: readonly KeyOutcome[];
  /** The member list of each running node at the end. */
  readonly views: ReadonlyMap<string, readonly SerfMember[]>;
  readonly network: Readonly<NetworkCounters>;
}

/**
 * Returns the command that replays a seed's scenario with logging. Run it from the repository root.
 */
export function replayCommand(seed: number): string {
  return `npm run replay -w packages/simulator -- ${seed}`;
}

/** Describes a run's violations and how to reproduce them. */
export function describeFailure({ seed, scenario, violations }: Result): string {
  const lines = violations.map(
    ({ rule, atMs, node, detail }) =>
      `${rule} at ${atMs.toFixed(1)} ms${node === undefined ? '' : ` on ${node}`}: ${detail}`,
  );
  return [
    `${scenario.name}, ${scenario.nodes} nodes`,
    ...lines,
    `Replay: ${replayCommand(seed)}`,
  ].join('\n');
}
