import {
  type HandlerLog,
  type InputOf,
  type LocalLeases,
  type leaseProtocol,
  type OutputOf,
  reasonOf,
  type ServiceDeclaration,
} from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { Auxiliaries } from '../protocol/auxiliary.js';
import type { HistoryEntry } from '../protocol/history.js';
import type { MessageInput, MessageName, MessageReply } from '../protocol/messages.js';
import type { Spec, Version } from '../protocol/spec.js';
import type { ResourceHealth } from '../resource/resource.js';
import type { ManagedResource } from './managed-resource.js';

export type Member = Pick<SerfMember, 'name' | 'tags' | 'status'>;

/** `silent`: no reply in time. `no-plugin`: the member does not run the plugin. `incompatible`: it speaks another protocol version. */
export type NoReply = 'silent' | 'no-plugin' | 'incompatible';

export type Answer<Reply> =
  | { readonly reply: Reply; readonly failure?: undefined }
  | { readonly reply?: undefined; readonly failure: NoReply };

type LeaseQueries = (typeof leaseProtocol)['queries'];

/** A service of this plugin's resources on this node. */
export interface LocalService extends ServiceDeclaration {
  /** The checks to run between rollouts. The service is up if all of them pass. */
  readonly checks: readonly ResourceHealth[];
}

/** All I/O of the engine, so that whole clusters of it can run in virtual time. */
export interface RolloutHost {
  readonly kind: {
    readonly plugin: string;
    readonly command: string;
    readonly action: string;
    readonly auxiliaries?: Auxiliaries | undefined;
  };
  readonly log: HandlerLog;
  readonly self: Member;
  /** Undefined if commands need no signature. */
  readonly operators: Operators | undefined;
  /** What the signed commands for a resource must name as their action. */
  action(resource: string): string;
  /** Whether a spec could give somebody access, so that it must not outlive its signer. Its content has not been validated. */
  isSensitive(spec: Spec): boolean;
  /** Whether two resources are the same, or can change the same thing. */
  overlaps(one: string, other: string): boolean;
  /** All members of any status, this node included. */
  members(): readonly Member[];
  /** A member of any status, in constant time. */
  member(name: string): Member | undefined;
  /** The members that have shut down and are expected back, unlike those that were removed or are ephemeral. */
  stoppedMembers(): Promise<ReadonlySet<string>>;
  /** The resources that the configuration of this node names. There may be others. */
  resources(): readonly string[];
  /** A resource of this node, or the reason why it has none of this name. */
  resource(name: string): ManagedResource | string;
  /** Asks the engine of a member, which may be this node. The host bounds how many are asked at once. Rejects only when the plugin stops. */
  ask<Name extends MessageName>(
    member: string,
    name: Name,
    input: MessageInput<Name>,
  ): Promise<Answer<MessageReply<Name>>>;
  /** Like `ask`, for the lease table of the member's agent. */
  askAgent<Name extends keyof LeaseQueries>(
    member: string,
    name: Name,
    input: Omit<InputOf<LeaseQueries[Name]>, 'protocol'>,
  ): Promise<Answer<OutputOf<LeaseQueries[Name]>>>;
  /** The lease table of this node's agent. */
  readonly leases: LocalLeases;
  /** Replaces this plugin's services. Resolves when the tag `drain` has been sent. */
  declare(services: readonly LocalService[]): Promise<void>;
  /** Some live members that have the files of a version, or just this node if it has them. Undefined if the version has no manifest. */
  locate(version: Version): Promise<readonly string[] | undefined>;
  /** Fetches the files of a version, if it has a manifest and this node lacks them. */
  prefetch(version: Version): Promise<void>;
  /** Tells the operators how a rollout or a reconciliation has ended. */
  announce(entry: HistoryEntry): void;
  /** Why resources of this node are not what they should be. */
  report(problems: readonly string[]): void;
  /** The clock of this node, in milliseconds since the epoch. It may be wrong. */
  clockMs(): number;
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  /** Rejects when the plugin stops. Once `work` has settled, nobody waits for it anymore, and it may resolve early. */
  pause(ms: number, work?: Promise<unknown>): Promise<void>;
  /** Aborted when the plugin stops. */
  readonly signal: AbortSignal;
  /** From 0 to 1. */
  random(): number;
  newId(): string;
  /** What `write` has written before the last start of this node, by name. */
  readonly saved: ReadonlyMap<string, string>;
  /** Resolves when the text would survive a power cut. Without a text, deletes it. */
  write(name: string, text: string | undefined): Promise<void>;
}

/** Writes, and only logs a failure. A node with a full disk must still answer, coordinate, and roll back to the previous version. */
export function tryToWrite(
  host: RolloutHost,
  name: string,
  text: string | undefined,
): Promise<void> {
  return host
    .write(name, text)
    .catch((error) => host.log.error(`cannot save the state of rollouts: ${reasonOf(error)}`));
}

/** Logs the failure of work that nobody awaits, unless the plugin has stopped. */
export function inBackground(host: RolloutHost, work: Promise<unknown>): void {
  work.catch((error) => {
    if (!host.signal.aborted) host.log.error(reasonOf(error));
  });
}

/** Resolves to the result of `work`, or to undefined if that takes longer than `ms`. */
export function orTimeout<Result>(
  host: RolloutHost,
  ms: number,
  work: Promise<Result>,
): Promise<Result | undefined> {
  return Promise.race([work, host.pause(ms, work).then(() => undefined)]);
}

export function isInMaintenance(host: RolloutHost, name: string): boolean {
  return host.leases.recordOf(name)?.type === 'maintenance';
}

export function liveNames(host: RolloutHost): string[] {
  return host.members().flatMap(({ name, status }) => (status === 'alive' ? name : []));
}

/** Asks all live members. Resolves to the replies that came in time, by member. */
export async function askAll<Name extends MessageName>(
  host: RolloutHost,
  name: Name,
  input: MessageInput<Name>,
): Promise<ReadonlyMap<string, MessageReply<Name>>> {
  const replies = new Map<string, MessageReply<Name>>();
  await Promise.all(
    liveNames(host).map(async (member) => {
      const { reply } = await host.ask(member, name, input);
      if (reply !== undefined) replies.set(member, reply);
    }),
  );
  return replies;
}

export function shuffled<Value>(host: RolloutHost, values: readonly Value[]): Value[] {
  return values
    .map((value) => ({ value, rank: host.random() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ value }) => value);
}
