import type { Asker } from '@tserf/client';
import type {
  EventOptions,
  Json,
  OwnerOptions,
  OwnersListener,
  Payload,
  Query,
  QueryOptions,
  QueryResponse,
  ReplicaOptions,
  RequestOptions,
  RequestResponder,
  SerfMember,
} from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { Services } from '../health/services.js';
import type { LocalLeases } from '../leases/lease-table.js';
import type { TimelineNote } from '../node/timeline.js';
import type { ClusterStatus } from '../status/protocol.js';

/** Writes to the agent's log. Each line begins with the handler's name. */
export interface HandlerLog {
  debug(text: string): void;
  info(text: string): void;
  warn(text: string): void;
  error(text: string): void;
}

/** Requests between members and the owners of keys, as on `Cluster`. See docs/guides/embedding.md. */
export interface PeerFunctions {
  /**
   * Sends a request to one member, and resolves to its response. The responder may be a plugin, or a program that embeds `@tserf/core`.
   *
   * @param payload Up to 59 kB. Objects and numbers are sent as JSON.
   * @throws {RequestError} With `code` `UNKNOWN_MEMBER`, `UNREACHABLE`, `NO_RESPONDER`, `REFUSED`, `REMOTE_ERROR` or `TIMEOUT`.
   */
  request(
    member: string,
    name: string,
    payload?: Payload | Json,
    options?: RequestOptions,
  ): Promise<QueryResponse>;
  /**
   * Answers requests of one name with the return value of `responder`, until the handler stops. Call it in `setup`. Any member can send
   * any payload, unless the entry has `from`; for validated or signed input, declare a query instead.
   *
   * @throws If the name has a responder on this node already.
   */
  onRequest(name: string, responder: RequestResponder): void;
  offRequest(name: string): void;
  /** The live member that owns a key, by rendezvous hashing; undefined if none has the `tags`. */
  ownerOf(key: string, options?: OwnerOptions): SerfMember | undefined;
  /** The owner of a key, followed by the members that would take over from it in turn: `replicas` at most. */
  ownersOf(key: string, options?: ReplicaOptions): SerfMember[];
  /** Calls `listener` whenever keys change owners, until the returned function is called or the handler stops. */
  watchOwners(options: OwnerOptions, listener: OwnersListener): () => void;
}

/** What a handler gets from its agent. It can be destructured or spread: its functions need no `this`, and `self` stays current. */
export interface HandlerContext<Options = unknown> extends Asker, PeerFunctions {
  /** The validated `with:` of the configuration, with defaults. It changes only for a plugin with `reconfigure`, which gets the new value. */
  readonly options: Options;
  readonly log: HandlerLog;
  /** A live view of this node: `self.tags` is always current. `{ ...self }` takes a snapshot. */
  readonly self: SerfMember;
  /** All members of any status, including this node. */
  members(): readonly SerfMember[];
  /** Sends a user event to the whole cluster, or to the members that `to` selects. Resolves when it is on its way. */
  event(name: string, payload?: Payload | Json, options?: EventOptions): Promise<void>;
  /** Sends an ordinary Serf query, which scripts can answer. Resolves when it is on its way. For queries between plugins, use `ask`. */
  query(name: string, payload?: Payload | Json, options?: QueryOptions): Promise<Query>;
  /**
   * Sets a tag of this node; without a value, removes what this handler has set. Resolves when the change was sent to the cluster. If
   * several handlers set a tag, it has the values of all, separated by commas. A tag that the operator has set takes precedence. The tag is
   * removed when the handler stops, unless the agent stops, too. For the tags `down` and `drain`, use `services`.
   */
  setTag(name: string, value: string | undefined): Promise<void>;
  /** Reports the health of services on this node. */
  readonly services: Services;
  /**
   * The state of all services and nodes of the cluster, as `tserf status` shows it. It is computed from what this agent knows, without
   * any traffic. Grace periods end without an event, so poll it. Don't modify the result.
   */
  status(): Promise<ClusterStatus>;
  /** The leases that coordinators hold on this node through `leaseProtocol`. Undefined with `thread: true`. */
  readonly leases?: LocalLeases | undefined;
  /**
   * Adds an entry to the dashboard's timeline.
   *
   * @throws {TypeError} For a missing title or an unknown level.
   * @example
   * context.timeline({ title: `Backed up ${volume}`, by: call.signer, details: { Size: '2 GB' } });
   */
  timeline(note: TimelineNote): void;
  /**
   * In `setup`: aborted when the handler stops, because the agent stops or its configuration changes. In the functions for events: also
   * aborted at the `timeout`. Pass it to `fetch` and the like.
   */
  readonly signal: AbortSignal;
  /** The handler's own directory, `DATA_DIR/NODE/HANDLER`. It is created on first use and survives restarts. */
  readonly dir: string;
  /**
   * Verifies signed commands, for plugins that need more than `signed` in their protocol. Such a plugin sets `takesSignedCommands`.
   * Undefined without the setting `operators`, and with `thread: true`.
   */
  readonly operators?: Operators | undefined;
  /** Adds to one of up to 100 counters, which `tserf handlers`, the dashboard and the metrics show. */
  count(counter: string, by?: number): void;
  /**
   * Sets one of up to 1,000 gauges, such as a length or a temperature; without a value, removes it. `tserf handlers` and the dashboard show
   * the first 100. In the metrics, `gauge('queue_length', 7, { queue: 'mail' })` becomes `tserf_queue_length{handler="…",queue="mail"} 7`.
   */
  gauge(name: string, value: number | undefined, labels?: Readonly<Record<string, string>>): void;
  /**
   * Reports a lasting problem of the plugin itself, such as a missing executable; `undefined` clears it. The agent logs each change, and
   * `tserf handlers` shows the current problem.
   */
  problem(text: string | undefined): void;
}

/** The context of one event. */
export interface EventContext<Options = unknown> extends HandlerContext<Options> {
  /** Identifies the event, also when it is handled again. For user events, queries and scheduled runs, it is the same on all members. */
  readonly eventId: string;
}

/** Copies the properties instead of inheriting them, so that spreading the result keeps them. Getters stay getters. */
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

/** A member whose fields are always those of `current()`. */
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
