import { EventEmitter } from 'node:events';
import { withRemedy } from '../common/remedy.js';
import { abortable, within } from '../common/timer.js';
import type { Coordinate } from '../coordinates/coordinate.js';
import { distanceMs } from '../coordinates/distance.js';
import { nodeFamilies } from '../prometheus/node-families.js';
import { addNodeMetrics } from '../prometheus/node-page.js';
import { MetricsPage } from '../prometheus/page.js';
import { released, type SerfMember, unfitTag } from '../serf/member.js';
import { serfDefaults } from '../serf/options.js';
import type { KeyReport } from '../serf/output.js';
import { type Metric, statsOf } from '../swim/metrics.js';
import type { TagChanges } from '../wire/tags.js';
import { payloadOf, refuseUnknown, tagsOf, textOf, textsOf } from './arguments.js';
import { withDeclarations } from './calls/declared-calls.js';
import type { DeclaredCall, DeclaredStream } from './calls/define-call.js';
import type { RequestTarget } from './calls/key-route.js';
import type { RequestArguments, Requests, ResponderOf, ResponseOf } from './calls/requests.js';
import type { RequestResponder } from './calls/responder.js';
import type { RequestOptions } from './calls/sent-requests.js';
import { closeGracefully } from './closing.js';
import { ClusterError, JoinError } from './cluster-error.js';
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
import { startEngine } from './collisions.js';
import { unexpected } from './engine-link.js';
import { checkEventOptions, type EventOptions, queryForEvent } from './event-targets.js';
import { changeKeys } from './key-changes.js';
import { Listeners } from './listeners.js';
import { type LostEventsOption, onLostEvents } from './lost-events.js';
import { type FollowAddressOption, followAddress } from './own-address.js';
import { type OwnDiscovery, type OwnDiscoveryOption, ownDiscovery } from './own-discovery.js';
import type { OwnerOptions, OwnersListener, ReplicaOptions } from './ownership.js';
import type { Query, QueryOptions } from './query.js';
import type { QueryResponder } from './responders.js';
import { type TestHookOption, testHook } from './test-hook.js';

/** How long startup waits for the other addresses, once this node has met a member. */
const joinGraceMs = 250;

/** Options for `Cluster.start`. */
export interface ClusterOptions extends NodeOptions {
  /**
   * Called for every event, including those emitted during startup, such as this node's own
   * `member-join`. Until `Cluster.start` resolves, the `cluster` argument is the only way to access
   * the instance.
   */
  readonly onEvent?: (event: ClusterEvent, cluster: Cluster) => unknown;
}

/**
 * A running cluster node. The gossip engine runs in a worker thread and keeps a local copy of the
 * member list up to date, so reading `members` is synchronous.
 *
 * `Cluster` is an EventEmitter. If a listener throws, the error is logged and the remaining
 * listeners still run.
 *
 * @example
 * ```ts
 * import { Cluster } from '@tserf/core';
 *
 * const encryptionKey = process.env.CLUSTER_KEY;
 * const cluster = await Cluster.start({ node: 'api-1', encryptionKey, join: ['10.0.0.5'] });
 * cluster.on('member-failed', ({ members }) => console.log('failed:', members[0]?.name));
 * for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => cluster.close());
 * ```
 */
export class Cluster extends EventEmitter<ClusterEvents> implements AsyncDisposable {
  /** This node's name. */
  readonly name: string;
  /**
   * Resolves after a shutdown. Rejects with a ClusterError if the node stops unexpectedly:
   * `ENGINE_DIED`, or `NAME_CONFLICT` if another member has the same name. It is safe to leave the
   * rejection unhandled.
   */
  readonly closed: Promise<void>;
  readonly #state: ClusterState;
  readonly #requests: Requests;
  #entering: Promise<void> | undefined;
  #leaving: Promise<void> | undefined;
  #hasReleased = false;
  #closing: Promise<void> | undefined;
  /** The `join` option of a node that is still offline. */
  #deferredJoin: readonly string[] = [];
  readonly #discovery: Omit<OwnDiscovery, 'changed'>;

  private constructor(
    name: string,
    options: ClusterOptions & OwnDiscoveryOption & LostEventsOption & TestHookOption<Cluster>,
  ) {
    super();
    const {
      thread = true,
      tracing = true,
      onEvent,
      logger,
      serf,
      [ownDiscovery]: discovery,
    } = options;
    this.name = name;
    this.#state = new ClusterState(name, new Listeners(this, logger), {
      thread,
      tracing,
      intercept: options[testHook]?.intercept,
      responseLimitBytes: serf?.queryResponseStreamLimit ?? serfDefaults.queryResponseStreamLimit,
    });
    this.#requests = withDeclarations(this.#state.calls.named);
    this.closed = this.#state.link.closed;
    const triesSeeds = !serf?.seeds?.length;
    this.#discovery = discovery ?? { firstAttempt: undefined, triesSeeds, discovers: false };
    if (discovery !== undefined) this.#state.onJoinState = discovery.changed;
    this.#state.onLostEvents = options[onLostEvents];
    if (onEvent !== undefined) this.on('event', (event) => onEvent(event, this));
  }

  /**
   * Starts a node and, if `join` is set, tries to join a cluster. If startup fails, the ports and
   * the worker thread are released.
   *
   * Events emitted during startup, such as this node's own `member-join`, are only passed to the
   * `onEvent` option. Requests and queries wait, so responders can be registered right afterward.
   *
   * @throws {ClusterError} With `code` `BAD_OPTION`, `NO_KEY`, `BAD_KEY`, `BAD_KEYRING_FILE`,
   *   `BAD_SNAPSHOT`, `ADDRESS_IN_USE`, `BIND_FAILED` or `NO_ADDRESS`.
   */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const resolved = await resolveOptions(options);
    const { join = [], signal } = options;
    signal?.throwIfAborted();
    const cluster = new Cluster(resolved.node, options);
    const follow = (options as FollowAddressOption)[followAddress];
    if (follow !== undefined) cluster.#state.onOwnAddress = follow;
    try {
      await abortable(signal, () => startEngine(cluster.#state, resolved));
      (options as TestHookOption<Cluster>)[testHook]?.started(cluster);
      if (resolved.startOffline) cluster.#deferredJoin = join;
      else await cluster.#enter(join, signal);
    } catch (error) {
      await cluster.shutdown();
      throw error;
    }
    // Wait for the next turn, so that the code after `await` has registered its responders.
    setImmediate(() => cluster.#state.releaseHeld());
    return cluster;
  }

  /** This node as the other members see it. */
  get local(): SerfMember {
    const member = this.#state.member(this.name);
    if (member === undefined) throw new Error('the node has not started yet');
    return member;
  }

  /** The address that this node listens on. If port 0 was configured, this is the assigned port. */
  get bind(): { readonly host: string; readonly port: number } {
    const { bind } = this.#state;
    if (bind === undefined) throw new Error('the node has not started yet');
    return bind;
  }

  /**
   * All known members, whatever their status, including this node. The same array is returned until
   * a member changes.
   */
  get members(): readonly SerfMember[] {
    return this.#state.members;
  }

  /** Returns the member with this name, whatever its status, or `undefined` if it is unknown. */
  member(name: string): SerfMember | undefined {
    return this.#state.member(name);
  }

  /**
   * Joins a cluster by contacting all of the given addresses. With `replay`, this node also
   * receives past user events. Aborting `signal` doesn't cancel connection attempts that are
   * already in progress.
   *
   * @param addresses Each is `host`, `host:port` or `name/host:port`. The port defaults to this
   *   node's own.
   * @returns The number of addresses that responded.
   * @throws {JoinError} If none of them responded.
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
    // Warn if this node only reached itself, which can happen when all instances share one address
    // list.
    if (errors.length > 0 && this.members.length === 1) this.#warnAlone(errors);
    return contacted;
  }

  /**
   * Makes the first attempt of the `join` option. The engine makes the later ones. The node owns no
   * keys before that, because it would briefly have all of them.
   */
  async #enter(addresses: readonly string[], signal?: AbortSignal): Promise<void> {
    if (addresses.length > 0) {
      const joining = this.join(addresses, signal && { signal }).catch((error) => {
        if (!(error instanceof JoinError)) throw error;
        if (this.members.length === 1) this.#warnAlone(error.errors);
      });
      await this.#endOf(joining);
    }
    const { firstAttempt, triesSeeds: hasTriedSeeds, discovers } = this.#discovery;
    const seek = () => this.#state.link.expectOk({ type: 'seekSeeds', hasTriedSeeds, discovers });
    if (firstAttempt === undefined) return seek();
    // The agent begins its attempt only once this has returned.
    this.#endOf(firstAttempt)
      .then(seek)
      .catch((error) => {
        // The node has stopped, which `closed` reports.
        if (!(error instanceof ClusterError)) throw error;
      });
  }

  /** Other members rely on this node as soon as they know it, so it won't wait for a silent address. */
  #endOf(attempt: Promise<unknown>): Promise<unknown> {
    const hasJoined = this.#state.metOthers.then(() => within(joinGraceMs, attempt, undefined));
    return Promise.race([attempt, hasJoined]);
  }

  #warnAlone(errors: readonly string[]): void {
    this.#state.listeners.report('WARN', `serf: No other member was joined: ${errors.join('; ')}`);
  }

  /**
   * Brings a node that was started with `startOffline` online. It rejoins the members in its
   * snapshot, and tries the addresses of the `join` option. Idempotent.
   */
  async goOnline(): Promise<void> {
    await this.#state.link.expectOk({ type: 'goOnline' });
    this.#entering ??= this.#enter(this.#deferredJoin);
    await this.#entering;
  }

  /**
   * Gives up this node's keys for good, while it stays alive and answers requests. It announces that
   * with the tag `unfit=released`. Resolves once the listeners of `watchOwners` have finished with the
   * change, so an `async` one can hand over state. `close` does this too, for a limited time.
   *
   * @throws {ClusterError} With `code` `REFUSED` if there is no room for the tag.
   */
  async releaseKeys(): Promise<void> {
    const handedOver = this.#state.stopOwning();
    this.#hasReleased = true;
    await this.updateTags({ set: { [unfitTag]: released } }).catch((error) => {
      // A broadcast times out if the others are unreachable. They still get the tag later.
      if (this.local.tags[unfitTag] !== released) throw error;
    });
    await handedOver;
  }

  /**
   * Leaves the cluster gracefully. Resolves once the leave has been broadcast, after about a
   * second. The node keeps responding until `shutdown`. Idempotent. Most applications should call
   * `close` instead.
   */
  leave(): Promise<void> {
    void this.#state.stopOwning();
    this.#leaving ??= this.#state.link.expectOk({ type: 'leave' });
    return this.#leaving;
  }

  /**
   * Marks a failed member as left, so that other members stop trying to reconnect to it. With
   * `prune`, it is removed from the member list immediately.
   */
  async forceLeave(node: string, options: { readonly prune?: boolean } = {}): Promise<void> {
    const prune = options.prune ?? false;
    await this.#state.link.expectOk({ type: 'forceLeave', node: textOf(node, 'node'), prune });
  }

  /**
   * Sets or deletes tags of this node, leaving the others unchanged. Resolves once the change has
   * been broadcast.
   *
   * @throws {ClusterError} With `code` `REFUSED` if the encoded tags would exceed 512 bytes.
   */
  async updateTags(changes: TagChanges): Promise<void> {
    refuseUnknown(changes, { set: true, delete: true }, 'changes');
    const set = tagsOf(changes.set ?? {}, 'set');
    const deleted = textsOf(changes.delete ?? [], 'delete');
    const unfitness = deleted.includes(unfitTag) ? undefined : (set[unfitTag] ?? released);
    if (this.#hasReleased && unfitness !== released)
      throw new ClusterError('REFUSED', `the tag '${unfitTag}' can't change after releaseKeys()`);
    await this.#state.link.expectOk({ type: 'updateTags', changes: { set, delete: deleted } });
  }

  /**
   * Sends a user event to every member, including this one, or to the members that `to` selects.
   * Resolves once the event is sent, not when it is delivered. In a burst, that waits for this node's
   * earlier events, but never for a receiver.
   *
   * @param payload Objects and numbers are sent as JSON. Name and payload together are limited to
   *   just under 512 bytes (`serf.userEventSizeLimit`). With `to`, the limit is about 850 bytes,
   *   including the patterns.
   * @throws {ClusterError} With `code` `REFUSED` if the event is too large or 64 MiB of events are
   *   waiting, or `UNKNOWN_MEMBER` if `to` selects no live member.
   * @example
   * ```ts
   * await cluster.event('invalidate', key, { to: { role: 'cache' } });
   * ```
   */
  async event(name: string, payload?: Payload | Json, options: EventOptions = {}): Promise<void> {
    checkEventOptions(options);
    if (options.to !== undefined) {
      const carrier = await queryForEvent(name, options.to, this.members);
      const query = await this.#state.query(carrier.name, payload, carrier.options);
      // No responses are expected. Closing the query doesn't stop gossip from spreading it.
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
   * Sends a query to all members, including this one, or to the members that the filters select.
   * Resolves once the query is sent; read the responses from the returned object.
   *
   * @throws {ClusterError} With `code` `REFUSED` if the encoded query is larger than 1 KiB.
   * @example
   * ```ts
   * const query = await cluster.query('load', '15m', { filterTags: { role: 'web' } });
   * for await (const { from, text } of query.responses()) console.log(from, text);
   * ```
   */
  query(name: string, payload?: Payload | Json, options: QueryOptions = {}): Promise<Query> {
    return this.#state.query(name, payload, options);
  }

  /**
   * Registers the responder for queries with this name. Its return value, up to 1 MiB, is sent as
   * the response. If it returns `undefined`, no response is sent. If it throws, the error is logged
   * and no response is sent.
   *
   * @throws {ClusterError} With `code` `BAD_OPTION` if the name already has a responder.
   * @example
   * ```ts
   * cluster.onQuery('load', () => os.loadavg());
   * ```
   */
  onQuery(name: string, responder: QueryResponder): this {
    this.#state.responders.add(name, responder);
    return this;
  }

  /** Removes the responder for queries with this name, if there is one. */
  offQuery(name: string): this {
    this.#state.responders.remove(name);
    return this;
  }

  /**
   * Sends a request by name, without validation. Objects and numbers are sent as JSON. The response
   * has no payload if the responder returned nothing.
   *
   * @example
   * ```ts
   * const { text } = await cluster.request('cache-2', 'get', key, { timeoutMs: 500 });
   * ```
   */
  request(
    target: RequestTarget,
    name: string,
    payload?: Payload | Json,
    options?: RequestOptions,
  ): Promise<QueryResponse>;
  /**
   * Sends a request to one member, which may be this node, and waits for the response. Both are
   * sent over TCP. Requests to the same member reach its responders in the order in which they were
   * made, unless one of them fails. While many are in progress to one member, further ones wait for
   * their turn, which counts toward their timeout.
   *
   * @param target A member's name, or `{ key, tags }` for the owner of a key. If that owner has just
   *   gone, and certainly hasn't run the request, it goes to the next. Nothing else is retried.
   * @param call A declaration from `defineCall`, or a name.
   * @param rest The input, up to 59 kB, and the options.
   * @returns The validated output, up to 1 MiB.
   * @throws {RequestError} As soon as the cause is known. It is safe to repeat the request unless
   *   `mayHaveRun` is set.
   * @throws {ResponderError} If the responder has thrown one.
   * @example
   * ```ts
   * const left = await cluster.request({ key: customer, tags }, take, { customer });
   * ```
   */
  request<Call extends DeclaredCall | string>(
    target: RequestTarget,
    call: Call,
    ...rest: RequestArguments<Call>
  ): Promise<ResponseOf<Call>>;
  request(target: RequestTarget, call: unknown, input?: unknown, options?: RequestOptions) {
    return this.#requests.request(target, call as string, input as Json, options) as unknown;
  }

  /** Reads a stream by name. Any other response is its only item. */
  requestStream(
    target: RequestTarget,
    name: string,
    payload?: Payload | Json,
    options?: RequestOptions,
  ): AsyncIterableIterator<QueryResponse>;
  /**
   * Like `request`, for a responder that returns an async iterable. The request is sent when the
   * loop starts, and the responder produces items at the pace of the loop. Leaving the loop cancels
   * it.
   *
   * @param rest The input and the options. `timeoutMs` limits each wait for an item, but not the time
   *   between the waits.
   * @returns Any number of validated items, each up to 1 MiB.
   * @throws {RequestError} In the loop, after the items that have arrived.
   * @example
   * ```ts
   * for await (const order of cluster.requestStream('db-1', orders)) console.log(order.id);
   * ```
   */
  requestStream<Call extends DeclaredStream | string>(
    target: RequestTarget,
    call: Call,
    ...rest: RequestArguments<Call>
  ): AsyncIterableIterator<ResponseOf<Call>>;
  requestStream(target: RequestTarget, call: unknown, input?: unknown, options?: RequestOptions) {
    return this.#requests.requestStream(target, call as string, input as Json, options) as unknown;
  }

  /**
   * Registers the responder for requests with this name. An async iterable is sent as a stream.
   *
   * @example
   * ```ts
   * cluster.onRequest('get', ({ text }) => values.get(text));
   * ```
   */
  onRequest(name: string, responder: RequestResponder): this;
  /**
   * Registers the responder for a declared call. It is called with the validated input, and returns
   * the output, or for a stream an iterable. If it throws, the sender receives the error's message,
   * and the `code` of a `ResponderError`.
   *
   * @throws {ClusterError} With `code` `BAD_OPTION` if the name already has a responder.
   * @example
   * ```ts
   * cluster.onRequest(price, (product, { signal }) => database.priceOf(product, { signal }));
   * ```
   */
  onRequest<Call extends DeclaredCall | DeclaredStream>(
    call: Call,
    responder: ResponderOf<Call>,
  ): this;
  onRequest(call: unknown, responder: unknown): this {
    this.#requests.onRequest(call as string, responder as RequestResponder);
    return this;
  }

  /** Removes the responder for a declaration or a name, if there is one. */
  offRequest(call: string | DeclaredCall | DeclaredStream): this {
    this.#requests.offRequest(call);
    return this;
  }

  /**
   * Returns the live member that owns a key according to rendezvous hashing, or `undefined` if
   * fewer than `quorum` live members have the given `tags`. Members with the tag `unfit` rank last,
   * and this node owns nothing while it is offline, on its way into its cluster, leaving or stopped.
   *
   * The result is computed locally, and members with the same member list agree on it. They can
   * disagree for a few seconds after a change and for the duration of a partition, so this is not a
   * lock.
   *
   * @example
   * ```ts
   * const owner = cluster.ownerOf('invoices', { tags: { role: 'api' } });
   * if (owner?.name === cluster.name) await sendInvoices();
   * ```
   */
  ownerOf(key: string, options?: OwnerOptions): SerfMember | undefined {
    return this.#state.ownership.ownerOf(key, options);
  }

  /**
   * Returns the owner of a key, followed by the other candidates in failover order.
   *
   * @example
   * ```ts
   * const [primary, backup] = cluster.ownersOf(key, { tags: { role: 'cache' }, replicas: 2 });
   * ```
   */
  ownersOf(key: string, options?: ReplicaOptions): SerfMember[] {
    return this.#state.ownership.ownersOf(key, options);
  }

  /**
   * Calls `listener` with the current owners, soon after this call has returned, and again whenever
   * keys may have changed owners. That includes this node's own leave or shutdown. The listener is
   * awaited only by `releaseKeys` and `close`, and its errors are logged.
   *
   * @returns A function that stops watching.
   * @example
   * ```ts
   * cluster.watchOwners({ tags }, (owners) => {
   *   for (const key of values.keys()) {
   *     if (owners.ownerOf(key)?.name !== cluster.name) values.delete(key);
   *   }
   * });
   * ```
   */
  watchOwners(options: OwnerOptions, listener: OwnersListener): () => void {
    return this.#state.ownership.watchOwners(options, listener);
  }

  /**
   * Installs an encryption key on every member, so that all of them can decrypt with it. To rotate
   * keys, call this first, then `useKey` with the new key and `removeKey` with the old one.
   *
   * @param key 16, 24 or 32 bytes, either raw or base64-encoded.
   * @throws {KeysError} If the operation failed on some members.
   */
  installKey(key: Uint8Array | string): Promise<KeyReport> {
    return changeKeys(this.#state, 'install', key);
  }

  /**
   * Makes an installed key the primary key on every member. A member without a keyring file goes
   * back to its configured key when it restarts, and is then cut off. The report's `messages` name
   * those members, and so does a warning.
   *
   * @throws {KeysError} If the operation failed on some members.
   */
  useKey(key: Uint8Array | string): Promise<KeyReport> {
    return changeKeys(this.#state, 'use', key);
  }

  /**
   * Removes a key from every member. The primary key cannot be removed.
   *
   * @throws {KeysError} If the operation failed on some members.
   */
  removeKey(key: Uint8Array | string): Promise<KeyReport> {
    return changeKeys(this.#state, 'remove', key);
  }

  /**
   * Reports, for each key, how many members have it installed and how many use it as their primary
   * key.
   *
   * @throws {KeysError} If some members failed or did not respond.
   */
  listKeys(): Promise<KeyReport> {
    return changeKeys(this.#state, 'list', undefined);
  }

  /**
   * Returns all metrics of this node. Counters are cumulative since startup; reading doesn't reset
   * them.
   */
  async metrics(): Promise<readonly Metric[]> {
    const result = await this.#state.link.request({ type: 'metrics' });
    if (result.type !== 'metrics') throw unexpected(result);
    return [...result.metrics, ...this.#state.metrics.read()];
  }

  /**
   * Returns this node's metrics in Prometheus's text format, under the names that an agent serves.
   *
   * @example
   * ```ts
   * response.setHeader('content-type', 'text/plain; version=0.0.4');
   * response.end(await cluster.metricsText());
   * ```
   */
  async metricsText(): Promise<string> {
    const page = new MetricsPage(nodeFamilies);
    addNodeMetrics(page, this.members, await this.metrics());
    return page.text();
  }

  /**
   * Returns the statistics that Serf reports, under the same names, plus counters of rejected and
   * dropped messages. All values are strings.
   */
  async stats(): Promise<Record<string, string>> {
    const result = await this.#state.link.request({ type: 'stats' });
    if (result.type !== 'stats') throw unexpected(result);
    return { ...result.stats, ...statsOf(this.#state.metrics.read()) };
  }

  /**
   * Returns the network coordinate of a node (default: this one), or `undefined` if that node
   * hasn't been probed yet or coordinates are disabled.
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
   * Estimates the round-trip time between two nodes in milliseconds, without any network traffic.
   * `b` defaults to this node. Returns `undefined` if either coordinate is unknown.
   */
  async rtt(a: string, b: string = this.name): Promise<number | undefined> {
    const [one, other] = await Promise.all([this.coordinate(a), this.coordinate(b)]);
    return one === undefined || other === undefined ? undefined : distanceMs(one, other);
  }

  /**
   * Releases this node's keys, leaves the cluster gracefully, and finishes the requests that are in
   * progress, both incoming and outgoing. It waits up to three seconds for a handoff, as in
   * `releaseKeys`, and five for the rest, and then calls `shutdown`. Call it on SIGINT and SIGTERM. It is idempotent and never rejects.
   */
  close(): Promise<void> {
    this.#closing ??= closeGracefully(this, this.#state, () => this.#leaving !== undefined);
    return this.#closing;
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Stops the node. Unless `leave` was called first, the other members will report it as failed.
   * After a leave, it waits up to a second for its last responses to arrive. Idempotent.
   */
  shutdown(): Promise<void> {
    void this.#state.stopOwning();
    this.#state.calls.close();
    return this.#state.link.shutdown();
  }

  /**
   * Returns an async iterator over all future events. Iteration ends on shutdown, and throws if
   * `signal` is aborted or the engine crashes. It never skips an event: if the consumer falls more
   * than 16,384 behind, it throws a ClusterError with `code` `EVENTS_LOST` after those.
   */
  events(options: { readonly signal?: AbortSignal } = {}): AsyncIterableIterator<ClusterEvent> {
    return this.#state.listeners.stream(options.signal);
  }

  /** Same as `events()`, for `for await (const event of cluster)`. */
  [Symbol.asyncIterator](): AsyncIterator<ClusterEvent> {
    return this.events();
  }
}
