import type { Tags } from '@tserf/core';
import type { LocalService } from '../health/service-report.js';
import type { NodeRecord } from '../node/node-record.js';
import type { ClusterStatus } from './protocol.js';

/** Everything that the status of a cluster depends on. Times are milliseconds since the epoch. */
export interface StatusFacts {
  readonly nowMs: number;
  /** How long a node that has shut down may stay away. */
  readonly graceMs: number;
  readonly members: readonly StatusMember[];
  readonly inventory: readonly KnownNode[];
  /** The maintenance windows and retirements that are in effect. */
  readonly records: readonly NodeRecord[];
  /** See `ClusterStatus.isSettled`. Default: true. */
  readonly isSettled?: boolean;
  /** The last result. A state that has not changed since then keeps its `sinceMs`. */
  readonly previous?: ClusterStatus | undefined;
}

export interface StatusMember {
  readonly name: string;
  readonly status: string;
  readonly tags: Tags;
}

/** What the inventory says about an agent, whether or not it is still a member. */
export interface KnownNode {
  readonly node: string;
  readonly services: readonly LocalService[];
  readonly isEphemeral?: boolean;
  /** Whether it has left for good, so that nobody should miss it. */
  readonly isRemoved?: boolean;
  /** Undefined while it is alive. */
  readonly absence?: Absence | undefined;
}

export interface Absence {
  readonly cause: 'failed' | 'stopped';
  readonly sinceMs: number;
}

/** Why a node is away, given its member status (undefined if it is no member) and what was known before. Undefined if it is alive. */
export function absenceOf(
  status: string | undefined,
  before: Absence | undefined,
  nowMs: number,
): Absence | undefined {
  if (status === 'alive') return undefined;
  const sinceMs = before?.sinceMs ?? nowMs;
  if (status === undefined) return { cause: before?.cause ?? 'stopped', sinceMs };
  return { cause: status === 'failed' ? 'failed' : 'stopped', sinceMs };
}
