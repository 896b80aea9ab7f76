import type { Tags } from '@tserf/core';
import type { PublishedPool } from '../health/pools/pool.js';
import type { LocalService } from '../health/service-report.js';
import type { NodeRecord } from '../node/node-record.js';
import type { ClusterStatus } from './protocol.js';

/** Everything that the status of a cluster depends on. Times are milliseconds since the epoch. */
export interface StatusFacts {
  readonly nowMs: number;
  /** How long a node that has shut down may be absent before it is overdue. */
  readonly graceMs: number;
  readonly members: readonly StatusMember[];
  readonly inventory: readonly KnownNode[];
  /** The maintenance windows and retirements that are in effect. */
  readonly records: readonly NodeRecord[];
  /** See `ClusterStatus.isSettled`. Default: true. */
  readonly isSettled?: boolean;
  /** False if the agent has seeds, but has not met any other member. Default: true. */
  readonly hasJoined?: boolean;
  /** The previous result. States that haven't changed keep their `sinceMs` from it. */
  readonly previous?: ClusterStatus | undefined;
}

export interface InventoryOptions {
  /**
   * Up to four live members whose inventories are fetched first, in case this agent has just joined
   * or has missed a change. A member that doesn't respond delays the result by a few seconds.
   */
  readonly syncWith?: readonly string[];
}

export interface StatusMember {
  readonly name: string;
  readonly status: string;
  readonly tags: Tags;
}

/** An agent's inventory entry, whether or not the agent is still a member. */
export interface KnownNode {
  readonly node: string;
  readonly tserfVersion?: string | undefined;
  readonly services: readonly LocalService[];
  readonly pools?: readonly PublishedPool[] | undefined;
  readonly plugins?: readonly string[];
  readonly warnings?: readonly NodeWarning[] | undefined;
  readonly isEphemeral?: boolean;
  /** Whether the node has left permanently and should not be reported as missing. */
  readonly isRemoved?: boolean;
  /** Undefined while the node is alive. */
  readonly absence?: Absence | undefined;
}

export interface NodeWarning {
  readonly name: string;
  readonly message: string;
}

export interface Absence {
  readonly cause: 'failed' | 'stopped';
  readonly sinceMs: number;
}

/**
 * Returns why a node is absent, given its member status (undefined if it is not a member) and its
 * previous absence. Returns undefined if it is alive.
 */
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

export function isOverdue({ sinceMs }: { readonly sinceMs: number }, facts: StatusFacts): boolean {
  return facts.nowMs - sinceMs >= facts.graceMs;
}

export function sinceOf(
  state: string,
  previous: { readonly state: string; readonly sinceMs: number } | undefined,
  { nowMs }: StatusFacts,
): number {
  return previous?.state === state ? previous.sinceMs : nowMs;
}
