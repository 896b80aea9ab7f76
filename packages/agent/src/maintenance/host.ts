import {
  type Asker,
  askMembers,
  type InputOf,
  type OutputOf,
  type Reply,
  type TwoWayQuery,
} from '@tserf/client';
import type { SerfMember } from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { RetirementReport } from '../node/node-record.js';
import type { TimelineNote } from '../node/timeline.js';
import type { InventoryNode } from '../status/protocol.js';
import type { AgentClock } from '../system/clock.js';
import type { Log } from '../system/log/log-record.js';
import type { Supervise } from '../system/supervisor.js';
import type { RecordStore } from './record-store.js';

/**
 * The parts of an agent that maintenance needs, abstracted so that clusters can be simulated in
 * virtual time.
 */
export interface MaintenanceHost {
  readonly self: string;
  readonly store: RecordStore;
  readonly log: Log;
  readonly clock: AgentClock;
  /** Aborted when the agent leaves or stops. */
  readonly signal: AbortSignal;
  readonly supervise: Supervise;
  readonly ask: Asker['ask'];
  members(): readonly Pick<SerfMember, 'name' | 'status' | 'hasNoAgent'>[];
  /** The nodes that are alive or expected back, and what they run. */
  inventory(): Promise<readonly InventoryNode[]>;
  /**
   * The nodes that the cluster status lists, including those that are no longer in the member list.
   */
  knownNodes(): Promise<readonly string[]>;
  /**
   * Returns undefined only if the `operators` setting is absent. Throws if the agent is not ready
   * to verify yet.
   */
  operators(): Operators | undefined;
  /** Whether other machines can send gossip to this node without an encryption key. */
  readonly isOpenToNetwork: boolean;
  /** The names of this node's services. */
  services(): readonly string[];
  /** Reconciles this node's tags with its own record. Never rejects. */
  applyOwnRecord(): Promise<{ readonly isDrained: boolean; readonly problem?: string | undefined }>;
  /** Removes a member from every node's member list. */
  prune(node: string): Promise<void>;
  /** Has the plugins stop what they run on this node for good. */
  retirePlugins(): Promise<RetirementReport>;
  /** Leaves the cluster and stops the agent. */
  exit(): Promise<void>;
  timeline(note: TimelineNote): void;
}

/** How long to wait for a member's reply. */
const replyLimitMs = 3_000;

/** The live members that may have an agent. */
export function liveNames(host: MaintenanceHost): string[] {
  return host
    .members()
    .flatMap(({ name, status, hasNoAgent }) => (status === 'alive' && !hasNoAgent ? name : []));
}

/** Resolves to the replies that arrived in time, by member. */
export async function askEach<Query extends TwoWayQuery>(
  { ask, signal }: MaintenanceHost,
  members: readonly string[],
  query: Query,
  input: InputOf<Query>,
  timeoutMs = replyLimitMs,
): Promise<ReadonlyMap<string, Reply<OutputOf<Query>>>> {
  const send = (nodes: readonly string[]) => ask(query, input, { nodes, timeoutMs, signal });
  return (await askMembers(members, send, { tries: 1 })).replies;
}

/**
 * Resolves to the member's output, or to undefined if it doesn't respond or replies with an error.
 */
export async function askOne<Query extends TwoWayQuery>(
  host: MaintenanceHost,
  member: string,
  query: Query,
  input: InputOf<Query>,
  timeoutMs?: number,
): Promise<OutputOf<Query> | undefined> {
  const reply = (await askEach(host, [member], query, input, timeoutMs)).get(member);
  return reply?.status === 'ok' ? reply.output : undefined;
}
