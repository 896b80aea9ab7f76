import type { HandlerLog } from '@tserf/agent/plugin';
import { reasonOf } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { Answer, DigestMessage, HistoryEntry, Message } from '../protocol/messages.js';
import type { ManagedResource } from './managed-resource.js';

export type Member = Pick<SerfMember, 'name' | 'tags' | 'status'>;

/** All I/O of the engine, so that whole clusters of it can run in virtual time. */
export interface RolloutHost {
  readonly log: HandlerLog;
  readonly self: Member;
  /** Undefined if specs need no signature. */
  readonly operators: Operators | undefined;
  /** What the signed specs for a resource must name as their action. */
  action(resource: string): string;
  /** All members of any status, this node included. */
  members(): readonly Member[];
  /** The resources that the configuration of this node names. There may be others. */
  resources(): readonly string[];
  /** A resource of this node, or the reason why it has none of this name. */
  resource(name: string): ManagedResource | string;
  /** Undefined when the member does not answer in time. This node can ask itself. */
  ask(member: string, message: Message): Promise<Answer | undefined>;
  /** Gossips a digest to all members. */
  tellAll(message: DigestMessage): void;
  /** An update or a rollback that this node coordinated has finished. */
  ended(entry: HistoryEntry): void;
  /** Why resources of this node are not what they should be. */
  report(problems: readonly string[]): void;
  /** Why the service of a resource is down; undefined when it is not. */
  failure(resource: string): string | undefined;
  /** The clock of this node, in milliseconds since the epoch. It may be wrong. */
  clockMs(): number;
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  /** Rejects when the plugin stops. */
  pause(ms: number): Promise<void>;
  /** Aborted when the plugin stops. */
  readonly signal: AbortSignal;
  /** From 0 to 1. */
  random(): number;
  newId(): string;
  /** What `write` has written before the last start of this node, by name. */
  readonly saved: ReadonlyMap<string, string>;
  /** Resolves when the text would survive a power cut. Without a text, deletes it. */
  write(name: string, text: string | undefined): Promise<void>;
  /** Takes this node out of the load balancers, or back, as far as this resource is concerned. */
  drain(resource: string, isDraining: boolean): Promise<void>;
}

/** Writes, and only logs a failure. A node with a full disk must still answer, coordinate, and roll back to the version before. */
export function tryToWrite(
  host: RolloutHost,
  name: string,
  text: string | undefined,
): Promise<void> {
  return host
    .write(name, text)
    .catch((error) => host.log.error(`cannot save the state of rollouts: ${reasonOf(error)}`));
}
