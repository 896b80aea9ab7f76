import type { Asker } from '@tserf/client';
import type {
  EventOptions,
  Json,
  OwnerOptions,
  OwnersListener,
  Payload,
  Query,
  QueryOptions,
  ReplicaOptions,
  Requests,
  SerfMember,
} from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { Services } from '../health/services.js';
import type { LocalLeases } from '../leases/lease-table.js';
import type { TimelineNote } from '../node/timeline.js';
import type { StateFormat } from '../state/format.js';
import type { StateDirectory } from '../state/state-directory.js';
import type { StateFile } from '../state/state-file.js';
import type { InventoryOptions } from '../status/facts.js';
import type { ClusterStatus, InventoryNode } from '../status/protocol.js';
import type { Supervise } from '../system/supervisor.js';

/** Writes to the agent's log. Each line is prefixed with the handler's name. */
export interface HandlerLog {
  debug(text: string): void;
  info(text: string): void;
  warn(text: string): void;
  error(text: string): void;
}

/** Member-to-member requests and key ownership, as on `Cluster`. See docs/guides/embedding.md. */
export interface PeerFunctions {
  /**
   * Sends a request to one member, or to the owner of a key, and resolves to its response. The
   * responder may be a plugin or an application that embeds `@tserf/core`. See `Cluster.request`.
   *
   * @throws {RequestError} If the request fails.
   * @throws {ResponderError} If the responder has thrown one.
   */
  readonly request: Requests['request'];
  /** Like `request`, for a responder that returns an async iterable. See `Cluster.requestStream`. */
  readonly requestStream: Requests['requestStream'];
  /**
   * Responds to a declared call, or to requests with a name, until the handler stops. Call it in
   * `setup`. Any member can send a request unless the entry has `from`; for signed input, declare a
   * query instead.
   *
   * @throws If the name already has a responder on this node.
   */
  readonly onRequest: Requests['onRequest'];
  readonly offRequest: Requests['offRequest'];
  /**
   * The live member that owns a key, as in `Cluster.ownerOf`. This node owns nothing during its
   * agent's first `setup`, nor afterward until its first attempt to join has ended.
   */
  ownerOf(key: string, options?: OwnerOptions): SerfMember | undefined;
  /**
   * Returns a key's owner followed by its successors in failover order, up to `replicas` members.
   */
  ownersOf(key: string, options?: ReplicaOptions): SerfMember[];
  /**
   * Calls `listener` with the current owners, and again whenever they change, until the returned
   * function is called or the handler stops.
   */
  watchOwners(options: OwnerOptions, listener: OwnersListener): () => void;
}

/**
 * A handler's interface to its agent. It can be destructured or spread, because its functions don't
 * use `this` and `self` stays current.
 */
export interface HandlerContext<Options = unknown> extends Asker, PeerFunctions {
  /**
   * The entry's validated `with:` options, with defaults applied. They change only if the plugin
   * implements `reconfigure`.
   */
  readonly options: Options;
  readonly log: HandlerLog;
  /** A live view of this node: `self.tags` is always current. `{ ...self }` takes a snapshot. */
  readonly self: SerfMember;
  /**
   * The agent's `cluster` setting, or else its `trust_domain`. Undefined if it has neither.
   *
   * @experimental
   */
  readonly clusterName?: string | undefined;
  /** All members of any status, including this node. */
  members(): readonly SerfMember[];
  /**
   * Whether `members()` can be taken for the whole cluster. It can't while this node has seeds other
   * than itself and knows no other member. Until then, remove nobody from what the cluster shares,
   * such as DNS records.
   */
  hasJoined(): Promise<boolean>;
  /**
   * Sends a user event to the whole cluster, or to the members that match `to`. Resolves once it
   * has been sent.
   */
  event(name: string, payload?: Payload | Json, options?: EventOptions): Promise<void>;
  /**
   * Sends an ordinary Serf query, which scripts can respond to. Resolves once it has been sent. For
   * queries between plugins, use `ask`.
   */
  query(name: string, payload?: Payload | Json, options?: QueryOptions): Promise<Query>;
  /**
   * Sets a tag on this node, or removes this handler's value if `value` is undefined. Resolves once
   * the change has been broadcast. If several handlers set the same tag, their values are joined
   * with commas. A tag set by the operator takes precedence. The tag is removed when the handler
   * stops, unless the agent is also stopping. For the `down` and `drain` tags, use `services`.
   */
  setTag(name: string, value: string | undefined): Promise<void>;
  /** Reports the health of services on this node. */
  readonly services: Services;
  /**
   * Returns the state of all services and nodes, as shown by `tserf status`. It is computed
   * locally, without network traffic. Poll it, because no event fires when a grace period expires.
   * Don't modify the result.
   */
  status(): Promise<ClusterStatus>;
  /**
   * Returns the nodes that are alive or expected back, sorted by name, with their plugins and
   * services. It is computed locally, so a change on another node takes a moment to appear.
   *
   * @example
   * const peers = nodesWithPlugin(await context.inventory(), 'cache').filter((node) => node.isAlive);
   */
  inventory(options?: InventoryOptions): Promise<readonly InventoryNode[]>;
  /**
   * The leases that coordinators hold on this node through `leaseProtocol`. Undefined with
   * `thread: true`.
   *
   * @experimental
   */
  readonly leases?: LocalLeases | undefined;
  /**
   * Tries to reach a failed member now. Gossip tries only about every 30 seconds, which is as long
   * as a lease lasts. Undefined with `thread: true`.
   *
   * @experimental
   */
  readonly reconnect?: ((member: string) => void) | undefined;
  /**
   * Adds an entry to the timeline, which `tserf timeline` and the dashboard show.
   *
   * @throws {TypeError} For a missing title or an unknown level.
   * @example
   * ```ts
   * context.timeline({ title: `Backed up ${volume}`, by: call.signer, details: { Size: '2 GB' } });
   * ```
   */
  timeline(note: TimelineNote): void;
  /**
   * Aborted when the handler stops, because the agent shuts down or the configuration changes. In
   * event callbacks, it is also aborted when the `timeout` expires. Pass it to `fetch` and similar
   * APIs.
   */
  readonly signal: AbortSignal;
  /**
   * The handler's own directory, `DATA_DIR/NODE/HANDLER`. It is created on first use and survives
   * restarts.
   */
  readonly dir: string;
  /**
   * Opens a JSON file that holds state across restarts. An unreadable file is kept, logged and
   * shown in `tserf status`. Opening a file again rereads it, and returns the same object. A plugin
   * with several threads can't have state files, because they would overwrite each other's changes.
   *
   * @param path Relative to `dir`, or absolute.
   * @example
   * const format = { version: 1, kind: 'record', schema: z.int(), empty: 0 } as const;
   * const starts = await context.stateFile('starts.json', format);
   * await starts.update((count) => count + 1);
   */
  stateFile<Value>(path: string, format: StateFormat<Value>): Promise<StateFile<Value>>;
  /** Like `stateFile`, for a directory with one file per key. Open it once, in `setup`. */
  stateDirectory<Value>(path: string, format: StateFormat<Value>): Promise<StateDirectory<Value>>;
  /**
   * Verifies signed commands, for plugins that need more than `signed` in their protocol. Such
   * plugins must set `takesSignedCommands`. Undefined without the `operators` setting, or with
   * `thread: true`.
   *
   * @experimental
   */
  readonly operators?: Operators | undefined;
  /**
   * Increments one of up to 100 counters, which appear in `tserf handlers`, the dashboard and the
   * metrics. `by` defaults to 1 and must not be negative.
   */
  count(counter: string, by?: number): void;
  /**
   * Sets one of up to 1,000 gauges, or removes it if `value` is undefined. `tserf handlers` and the
   * dashboard show the first 100. In the metrics, `gauge('queue_length', 7, { queue: 'mail' })`
   * becomes `tserf_queue_length{handler="…",queue="mail"} 7`.
   */
  gauge(name: string, value: number | undefined, labels?: Readonly<Record<string, string>>): void;
  /**
   * Reports an ongoing problem with the plugin itself, such as a missing executable. Pass
   * `undefined` to clear it. The agent logs each change, and `tserf handlers` shows the current
   * problem. After 15 seconds it becomes a warning, which all members see and `notify` sends.
   */
  problem(text: string | undefined): void;
  /**
   * Runs a background loop until the plugin stops. An error doesn't end it, and `tserf handlers`
   * shows the error until an iteration succeeds. See {@link Supervise}.
   */
  readonly supervise: Supervise;
}

/** The context of one event. */
export interface EventContext<Options = unknown> extends HandlerContext<Options> {
  /**
   * An ID that is stable across redeliveries. For user events, queries and scheduled runs, it is
   * the same on all members.
   */
  readonly eventId: string;
}

/**
 * Builds an event's context. The properties are copied instead of inherited, so that they survive
 * spreading. Getters are preserved.
 */
export function eventContext(
  context: HandlerContext,
  own: Pick<EventContext, 'eventId' | 'signal'>,
): EventContext {
  const properties = {
    ...Object.getOwnPropertyDescriptors(context),
    ...Object.getOwnPropertyDescriptors(own),
  };
  return Object.defineProperties({}, properties) as EventContext;
}

/** Returns a member whose fields always reflect `current()`. */
export function liveMember(current: () => SerfMember): SerfMember {
  return {
    get name() {
      return current().name;
    },
    get address() {
      return current().address;
    },
    get port() {
      return current().port;
    },
    get tags() {
      return current().tags;
    },
    get status() {
      return current().status;
    },
    get versions() {
      return current().versions;
    },
  };
}
