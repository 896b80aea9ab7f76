import {
  abortable,
  type InventoryOptions,
  type LocalLeases,
  type leaseProtocol,
  type Routing,
  reasonOf,
  type ServiceDeclaration,
} from '@tserf/agent/experimental';
import {
  type AskMembersOptions,
  askMembers,
  type HandlerContext,
  type HandlerLog,
  type InputOf,
  type InventoryNode,
  type MemberReplies,
  nodesWithPlugin,
  type OutputOf,
  type Supervise,
} from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { Auxiliaries } from '../protocol/auxiliary.js';
import type { HolderSearch } from '../protocol/content.js';
import type { HistoryEntry } from '../protocol/history.js';
import { clipReason } from '../protocol/limits.js';
import type { MessageInput, MessageName, MessageReply } from '../protocol/messages.js';
import type { Version } from '../protocol/spec.js';
import type { ResourceHealth } from '../resource/resource.js';
import type { RestartMarkers } from '../resource/restart-markers.js';
import type { ManagedResource } from './managed-resource.js';

export type Member = Pick<SerfMember, 'name' | 'tags' | 'status' | 'hasNoAgent'>;

/**
 * `silent` means that there was no reply in time, `no-plugin` that the member does not run the
 * plugin, and `incompatible` that it runs another version, as `mismatch` explains.
 */
export type NoReply = 'silent' | 'no-plugin' | 'incompatible';

export type Answer<Reply> =
  | { readonly reply: Reply; readonly failure?: undefined; readonly mismatch?: undefined }
  | { readonly reply?: undefined; readonly failure: NoReply; readonly mismatch?: string };

type LeaseQueries = (typeof leaseProtocol)['queries'];

/** A service that this plugin's resources provide on this node. */
export interface ManagedService extends ServiceDeclaration {
  /** The checks to run between rollouts. The service is up if all of them pass. */
  readonly checks: readonly ResourceHealth[];
}

/** Abstracts all of the engine's I/O, so that whole clusters can be simulated in virtual time. */
export interface RolloutHost {
  readonly kind: {
    readonly plugin: string;
    readonly canRestart?: boolean;
    readonly command: string;
    readonly action: string;
    readonly auxiliaries?: Auxiliaries | undefined;
  };
  readonly log: HandlerLog;
  readonly self: Member;
  /** Undefined if signatures are not required. */
  readonly operators: Operators | undefined;
  /** Returns the action that signed commands for a resource must specify. */
  action(resource: string): string;
  /** Returns all members, of any status, including this node. */
  members(): readonly Member[];
  /** Looks up a member of any status in constant time. */
  member(name: string): Member | undefined;
  /** Returns the nodes that are alive or expected back, and what they run. */
  inventory(options?: InventoryOptions): Promise<readonly InventoryNode[]>;
  /**
   * Returns the resources listed in this node's configuration. The node may also accept resources
   * that are not listed.
   */
  resources(): readonly string[];
  /** Returns the resource with this name, if this node has it. Never throws. */
  resource(name: string): ManagedResource | undefined;
  /** Explains to the operator why `resource` returned undefined. */
  whyMissing(name: string): string;
  /**
   * Sends a message to the engine of a member, which may be this node. The host limits concurrency.
   * Rejects only when the plugin stops.
   */
  ask<Name extends MessageName>(
    member: string,
    name: Name,
    input: MessageInput<Name>,
  ): Promise<Answer<MessageReply<Name>>>;
  /** Like `ask`, but sends the message to the lease table of the member's agent. */
  askAgent<Name extends keyof LeaseQueries>(
    member: string,
    name: Name,
    input: InputOf<LeaseQueries[Name]>,
  ): Promise<Answer<OutputOf<LeaseQueries[Name]>>>;
  /** The lease table of this node's agent. */
  readonly leases: LocalLeases;
  /**
   * Replaces this plugin's service declarations. Resolves once the `drain` tag has been broadcast.
   */
  declare(services: readonly ManagedService[]): Promise<void>;
  /** Asks the load balancers what they do with one of this node's services. */
  routing(service: string, nextPort?: number): Promise<Routing>;
  /**
   * Returns some live members that have a version's files, or just this node if it has them.
   * Undefined if the version has no manifest.
   */
  locate(version: Version): Promise<HolderSearch | undefined>;
  /** Fetches the files of a version, if it has a manifest and this node lacks them. */
  prefetch(version: Version): Promise<void>;
  /** Announces the result of a rollout or reconciliation to operators. */
  announce(entry: HistoryEntry): void;
  /** Reports errors in the plugin's own code, such as a resource whose getters throw. */
  report(problems: readonly string[]): void;
  /** Raises a warning about this node, or resolves it if there are no `problems`. */
  warn(name: 'behind' | 'drift', problems: readonly string[]): void;
  /** Runs a background loop until the plugin stops. */
  readonly supervise: Supervise;
  /** This node's wall clock, in milliseconds since the epoch. It may be skewed. */
  clockMs(): number;
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  /**
   * Waits for `ms`, and rejects if the plugin stops. It may resolve early once `work` has settled,
   * because the timer is then no longer needed.
   */
  pause(ms: number, work?: Promise<unknown>): Promise<void>;
  /** Aborted when the plugin stops. */
  readonly signal: AbortSignal;
  /** Returns a random number from 0 to 1. */
  random(): number;
  newId(): string;
  /** Sets disk space aside for the way back. Resolves to the problem if the disk is full. */
  reserveSpace(): Promise<string | undefined>;
  /** Repeats idempotent work with some of that space if it fails on a full disk. */
  withReservedSpace<Result>(work: () => Promise<Result>): Promise<Result>;
  restartMarkers(resource: string): RestartMarkers;
  /** These take paths relative to the engine's own directory. */
  readonly stateFile: HandlerContext['stateFile'];
  readonly stateDirectory: HandlerContext['stateDirectory'];
}

/** Logs the failure of background work, unless the plugin has stopped. */
export function inBackground(host: RolloutHost, work: Promise<unknown>): void {
  work.catch((error) => {
    if (!host.signal.aborted) host.log.error(reasonOf(error));
  });
}

/** Waits for `ms`, and rejects as soon as the signal of a step aborts. */
export function pauseStep(host: RolloutHost, ms: number, signal: AbortSignal): Promise<void> {
  return abortable(signal, () => host.pause(ms));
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

/**
 * Runs `askMembers` over `host.ask` or `host.askAgent`, which address one member at a time. A
 * member that lacks the plugin or is incompatible has replied, with that `failure`.
 */
export function askEach<Reply>(
  names: Iterable<string>,
  ask: (name: string) => Promise<Answer<Reply>>,
  { tries }: Pick<AskMembersOptions, 'tries'>,
): Promise<MemberReplies<Answer<Reply>>> {
  async function* askBatch(nodes: readonly string[]) {
    for (const from of nodes) {
      const answer = await ask(from);
      if (answer.failure !== 'silent') yield { from, ...answer };
    }
  }
  return askMembers(names, askBatch, { tries, batchSize: 1 });
}

/**
 * Sends a message to all live members.
 *
 * @param tries Applies to the members that the inventory lists with the plugin. Any other member is
 *   asked once, and no reply is expected from it, because it may run Serf.
 * @returns The replies, and the sorted names of the members whose reply is missing or unreadable.
 */
export async function askAll<Name extends MessageName>(
  host: RolloutHost,
  name: Name,
  input: MessageInput<Name>,
  { tries }: { readonly tries: number },
): Promise<{
  readonly replies: ReadonlyMap<string, MessageReply<Name>>;
  readonly unknown: readonly string[];
  /** Set if one of them runs an incompatible version. */
  readonly mismatch: string | undefined;
}> {
  const peers = nodesWithPlugin(await host.inventory(), host.kind.plugin);
  const expected = new Set([host.self.name, ...peers.map((node) => node.name)]);
  const asked = await askEach(liveNames(host), (member) => host.ask(member, name, input), {
    tries: (member) => (expected.has(member) ? tries : 1),
  });
  const replies = new Map<string, MessageReply<Name>>();
  const unknown = asked.silent.filter((member) => expected.has(member));
  let mismatch: string | undefined;
  for (const [member, answer] of asked.replies) {
    if (answer.reply !== undefined) replies.set(member, answer.reply);
    if (answer.failure !== 'incompatible') continue;
    unknown.push(member);
    mismatch ??= clipReason(`${member} says: ${answer.mismatch}`);
  }
  return { replies, unknown: unknown.sort(), mismatch };
}

export function shuffled<Value>(host: RolloutHost, values: readonly Value[]): Value[] {
  return values
    .map((value) => ({ value, rank: host.random() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ value }) => value);
}
