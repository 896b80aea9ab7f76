import { EventEmitter } from 'node:events';
import { withRemedy } from '../common/remedy.js';
import { abortable, within } from '../common/timer.js';
import type { Coordinate } from '../coordinates/coordinate.js';
import { distanceMs } from '../coordinates/distance.js';
import type { SerfMember } from '../serf/member.js';
import type { KeyReport } from '../serf/output.js';
import { type Metric, statsOf } from '../swim/metrics.js';
import type { TagChanges } from '../wire/tags.js';
import { keyOf, payloadOf, refuseUnknown, tagsOf, textOf, textsOf } from './arguments.js';
import { JoinError, KeysError, keysProblem } from './cluster-error.js';
import {
  type ClusterEvent,
  type ClusterEvents,
  type Json,
  type Payload,
  type QueryResponse,
  withJson,
} from './cluster-events.js';
import { type NodeOptions, resolveOptions } from './cluster-options.js';
import { ClusterState } from './cluster-state.js';
import { type Command, unexpected } from './engine-link.js';
import { checkEventOptions, type EventOptions, queryForEvent } from './event-targets.js';
import { Listeners } from './listeners.js';
import type { OwnerOptions, OwnersListener, ReplicaOptions } from './ownership.js';
import type { Query, QueryOptions } from './query.js';
import type { RequestOptions, RequestResponder } from './requests.js';
import type { QueryResponder } from './responders.js';

/** How long `close` waits for the leave. */
const farewellMs = 5_000;

/** The options of `Cluster.start`. */
export interface ClusterOptions extends NodeOptions {
  /**
   * Called for every event from the first one on, such as this node's own `member-join`. Until `Cluster.start` resolves,
   * the handle is available only as the argument `cluster`.
   */
  readonly onEvent?: (event: ClusterEvent, cluster: Cluster) => unknown;
}

/**
 * A member of a cluster: the handle of one node, whose engine runs in its own thread. The engine keeps the list of members up to
 * date, so that reading it needs no request.
 *
 * ```ts
 * const cluster = await Cluster.start({ node: 'api-1', join: ['10.0.0.5'] });
 * cluster.on('member-failed', ({ members }) => console.log('failed:', members[0]?.name));
 * for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => cluster.close());
 * ```
 *
 * It is an EventEmitter, but a listener that throws does not affect the others: the error is logged.
 */
export class Cluster extends EventEmitter<ClusterEvents> implements AsyncDisposable {
  /** This node's name. */
  readonly name: string;
  /**
   * Resolves after a shutdown. Rejects with a ClusterError when the node ended by itself: `ENGINE_DIED`, or `NAME_CONFLICT`
   * when another member has the same name. This rejection need not be handled.
   */
  readonly closed: Promise<void>;
  readonly #state: ClusterState;
  #leaving: Promise<void> | undefined;

  private constructor(name: string, { thread = true, onEvent, logger }: ClusterOptions) {
    super();
    this.name = name;
    this.#state = new ClusterState(name, new Listeners(this, logger), thread);
    this.closed = this.#state.link.closed;
    if (onEvent !== undefined) this.on('event', (event) => onEvent(event, this));
  }

  /**
   * Starts a node and, with `join`, makes it a member of a cluster. Rejects with a ClusterError, or with a JoinError when no
   * address of `join` answered; then all ports are free and no thread is left.
   *
   * Events of the start, such as this node's own `member-join`, are passed to the option `onEvent` only.
   */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const resolved = await resolveOptions(options);
    const { join = [], signal } = options;
    signal?.throwIfAborted();
    const cluster = new Cluster(resolved.node, options);
    try {
      await abortable(signal, () => cluster.#state.link.start(resolved));
      if (join.length > 0) await cluster.join(join, signal && { signal });
    } catch (error) {
      await cluster.shutdown();
      throw error;
    }
    return cluster;
  }

  /** This node as the other members see it. */
  get local(): SerfMember {
    const member = this.#state.member(this.name);
    if (member === undefined) throw new Error('the node has not started yet');
    return member;
  }

  /** The address on which this node listens, with the real port when 0 was configured. */
  get bind(): { readonly host: string; readonly port: number } {
    const { bind } = this.#state;
    if (bind === undefined) throw new Error('the node has not started yet');
    return bind;
  }

  /** All known members of any status, including this node. The array stays the same until a member changes. */
  get members(): readonly SerfMember[] {
    return this.#state.members;
  }

  member(name: string): SerfMember | undefined {
    return this.#state.member(name);
  }

  /**
   * Contacts all `addresses` (`host`, `host:port` or `name/host:port`; the default port is this node's own) and resolves to the
   * number of those that answered. Rejects with a JoinError when none did. With `replay`, this node also receives earlier user
   * events. After an abort, addresses that are being contacted may still answer.
   */
  async join(
    addresses: readonly string[],
    { replay = false, signal }: { readonly replay?: boolean; readonly signal?: AbortSignal } = {},
  ): Promise<number> {
    const texts = textsOf(addresses, 'addresses');
    const result = await abortable(signal, () =>
      this.#state.link.request({ type: 'join', addresses: texts, replay }),
    );
    if (result.type !== 'joined') throw unexpected(result);
    const { contacted, errors, remedy } = result;
    if (contacted === 0 && errors.length > 0) throw withRemedy(new JoinError(errors), remedy);
    return contacted;
  }

  /** After `startOffline`: starts to answer other nodes, and rejoins those of the snapshot. Calling it again is harmless. */
  goOnline(): Promise<void> {
    return this.#state.link.expectOk({ type: 'goOnline' });
  }

  /**
   * Leaves the cluster. Resolves when the other members know, after about a second. The node still answers until `shutdown`.
   * Leaving twice is harmless. Most programs call `close`.
   */
  leave(): Promise<void> {
    this.#leaving ??= this.#state.link.expectOk({ type: 'leave' });
    return this.#leaving;
  }

  /** Changes a failed member to one that left, so that no member contacts it again. `prune` removes it from the list at once. */
  async forceLeave(node: string, options: { readonly prune?: boolean } = {}): Promise<void> {
    const prune = options.prune ?? false;
    await this.#state.link.expectOk({ type: 'forceLeave', node: textOf(node, 'node'), prune });
  }

  /** Changes this node's own tags; other tags stay. Resolves when the change was sent to other members. */
  async updateTags(changes: TagChanges): Promise<void> {
    refuseUnknown(changes, { set: true, delete: true }, 'changes');
    const set = tagsOf(changes.set ?? {}, 'set');
    const deleted = textsOf(changes.delete ?? [], 'delete');
    await this.#state.link.expectOk({ type: 'updateTags', changes: { set, delete: deleted } });
  }

  /**
   * Sends a user event to every member, including this one, or to those that `to` selects. Resolves when it was sent.
   *
   * @param payload Objects and numbers are sent as JSON. With the name, it may have almost 512 bytes (`serf.userEventSizeLimit`); with
   * `to`, about 850 bytes including the patterns.
   * @throws {ClusterError} With `code` `REFUSED` if it is too large, or `UNKNOWN_MEMBER` if `to` selects no live member.
   * @example
   * await cluster.event('invalidate', key, { to: { role: 'cache' } });
   */
  async event(name: string, payload?: Payload | Json, options: EventOptions = {}): Promise<void> {
    checkEventOptions(options);
    if (options.to !== undefined) {
      const carrier = await queryForEvent(name, options.to, this.members);
      const query = await this.#state.query(carrier.name, payload, carrier.options);
      // Nobody answers. Gossip spreads it all the same.
      return query.close();
    }
    await this.#state.link.expectOk({
      type: 'userEvent',
      name: textOf(name, 'name'),
      payload: payloadOf(withJson(payload)),
      coalesce: options.coalesce === true,
    });
  }

  /**
   * Sends a query to all members, including this one, or to those that the options select. Resolves when it was sent; the
   * returned query receives the answers. Rejects with a ClusterError `REFUSED` when the query is larger than 1 KiB.
   *
   * ```ts
   * const query = await cluster.query('load', '15m', { filterTags: { role: 'web' } });
   * for await (const { from, text } of query.responses()) console.log(from, text);
   * ```
   */
  query(name: string, payload?: Payload | Json, options: QueryOptions = {}): Promise<Query> {
    return this.#state.query(name, payload, options);
  }

  /**
   * Answers queries of one name with the return value of `responder`; `undefined` gives no answer. An error of the responder is
   * logged, and the query stays without an answer. An answer may have up to 1 MiB. Throws when the name has a responder already.
   */
  onQuery(name: string, responder: QueryResponder): this {
    this.#state.responders.add(name, responder);
    return this;
  }

  offQuery(name: string): this {
    this.#state.responders.remove(name);
    return this;
  }

  /**
   * Sends a request to one member, which may be this node, and waits for its response. Both travel over TCP. It is never retried.
   *
   * @param payload Up to 59 kB. Objects and numbers are sent as JSON.
   * @returns The response, up to 1 MiB. It has no payload if the responder returned nothing.
   * @throws {RequestError} As soon as the reason is known, with `code` `UNKNOWN_MEMBER`, `UNREACHABLE`, `NO_RESPONDER`, `REFUSED`,
   * `REMOTE_ERROR` or `TIMEOUT`.
   * @example
   * const { text } = await cluster.request('cache-2', 'get', key, { timeoutMs: 500 });
   */
  request(
    member: string,
    name: string,
    payload?: Payload | Json,
    options?: RequestOptions,
  ): Promise<QueryResponse> {
    return this.#state.requests.send(member, name, payload, options);
  }

  /**
   * Answers requests of one name with the return value of `responder`. If it throws, the sender gets the error's message. Up to 1,024
   * calls run at once.
   *
   * @throws {ClusterError} With `code` `BAD_OPTION` if the name has a responder already.
   * @example
   * cluster.onRequest('get', ({ text }) => values.get(text));
   */
  onRequest(name: string, responder: RequestResponder): this {
    this.#state.requests.add(name, responder);
    return this;
  }

  offRequest(name: string): this {
    this.#state.requests.remove(name);
    return this;
  }

  /**
   * The live member that owns a key, by rendezvous hashing; undefined if none has the `tags`. It sends nothing: members with the same
   * member list agree. They can disagree for seconds after a change, and throughout a partition, so this is not a lock.
   *
   * @example
   * if (cluster.ownerOf('invoices', { tags: { role: 'api' } })?.name === cluster.name) await sendInvoices();
   */
  ownerOf(key: string, options?: OwnerOptions): SerfMember | undefined {
    return this.#state.ownership.ownerOf(key, options);
  }

  /**
   * The owner of a key, followed by the members that would take over from it in turn.
   *
   * @example
   * const [primary, backup] = cluster.ownersOf(key, { tags: { role: 'cache' }, replicas: 2 });
   */
  ownersOf(key: string, options?: ReplicaOptions): SerfMember[] {
    return this.#state.ownership.ownersOf(key, options);
  }

  /**
   * Calls `listener` whenever keys change owners, that is, when the set of live members with the `tags` changes. Its errors are logged.
   *
   * @returns A function that stops watching.
   * @example
   * cluster.watchOwners({ tags }, (owners) => {
   *   for (const key of values.keys()) if (owners.ownerOf(key)?.name !== cluster.name) values.delete(key);
   * });
   */
  watchOwners(options: OwnerOptions, listener: OwnersListener): () => void {
    return this.#state.ownership.watchOwners(options, listener);
  }

  /**
   * Installs a key on every member, which can then decrypt messages with it. The key is raw, or in base64. This is the first
   * step of a key rotation; the next ones are `useKey` with the new key and `removeKey` with the old one. Rejects with a
   * KeysError when it failed on some members.
   */
  installKey(key: Uint8Array | string): Promise<KeyReport> {
    return this.#changeKeys('install', key);
  }

  /** Makes every member encrypt with an installed key. Rejects with a KeysError when it failed on some members. */
  useKey(key: Uint8Array | string): Promise<KeyReport> {
    return this.#changeKeys('use', key);
  }

  /** Removes a key from every member; it must not be in use. Rejects with a KeysError when it failed on some members. */
  removeKey(key: Uint8Array | string): Promise<KeyReport> {
    return this.#changeKeys('remove', key);
  }

  /** Counts the members that have, and that use, each key. Rejects with a KeysError when some members did not answer. */
  listKeys(): Promise<KeyReport> {
    return this.#changeKeys('list', undefined);
  }

  /** All metrics of this node, with totals since the start. Reading them changes nothing. */
  async metrics(): Promise<readonly Metric[]> {
    const result = await this.#state.link.request({ type: 'metrics' });
    if (result.type !== 'metrics') throw unexpected(result);
    return [...result.metrics, ...this.#state.metrics.read()];
  }

  /** Serf's statistics under Serf's names, and counters of everything that was refused or dropped, as text. */
  async stats(): Promise<Record<string, string>> {
    const result = await this.#state.link.request({ type: 'stats' });
    if (result.type !== 'stats') throw unexpected(result);
    return { ...result.stats, ...statsOf(this.#state.metrics.read()) };
  }

  /**
   * The network coordinate of a node, by default of this one. `undefined` when this node has not probed the other one yet, or
   * when coordinates are disabled.
   */
  async coordinate(node: string = this.name): Promise<Coordinate | undefined> {
    const result = await this.#state.link.request({
      type: 'coordinate',
      node: textOf(node, 'node'),
    });
    if (result.type !== 'coordinate') throw unexpected(result);
    return result.coordinate;
  }

  /**
   * The estimated round-trip time between two nodes in milliseconds; `b` is this node by default. `undefined` when one of the
   * coordinates is unknown. Sends nothing.
   */
  async rtt(a: string, b: string = this.name): Promise<number | undefined> {
    const [one, other] = await Promise.all([this.coordinate(a), this.coordinate(b)]);
    return one === undefined || other === undefined ? undefined : distanceMs(one, other);
  }

  /**
   * Leaves the cluster, for at most five seconds, and ends the node. Call it for SIGINT and SIGTERM. Never rejects; calling it
   * twice is harmless.
   */
  async close(): Promise<void> {
    const leaving = this.#state.link.end === undefined ? this.leave() : Promise.resolve();
    await within(
      farewellMs,
      leaving.catch(() => undefined),
      undefined,
    );
    await this.shutdown();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Ends the node. Without a `leave` before, the other members report a failure. Calling it twice is harmless. */
  shutdown(): Promise<void> {
    return this.#state.link.shutdown();
  }

  /**
   * All events from now on, for `for await`. A reader that falls behind by more than 16,384 events loses the oldest
   * (`dropped_deliveries` in `stats`). Ends with the shutdown, and throws at an abort or when the engine failed.
   */
  events(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<ClusterEvent> {
    return this.#state.listeners.stream(options.signal);
  }

  [Symbol.asyncIterator](): AsyncIterator<ClusterEvent> {
    return this.events();
  }

  async #changeKeys(
    operation: Extract<Command, { type: 'keys' }>['operation'],
    key: Uint8Array | string | undefined,
  ): Promise<KeyReport> {
    const bytes = operation === 'list' ? undefined : keyOf(key);
    const result = await this.#state.link.request({
      type: 'keys',
      operation,
      key: bytes,
      relayFactor: 0,
    });
    if (result.type !== 'keys') throw unexpected(result);
    if (keysProblem(result.report) !== undefined) throw new KeysError(result.report);
    return result.report;
  }
}
