import { channel } from 'node:diagnostics_channel';
import { withRemedy } from '../common/remedy.js';
import { abortable } from '../common/timer.js';
import type { Intercept } from '../engine/world.js';
import { type JoinState, mayOwn } from '../serf/join-state.js';
import type { SerfMember } from '../serf/member.js';
import { programPrefix } from '../serf/queries/query-names.js';
import { Metrics } from '../swim/metrics.js';
import { nodeMetrics } from '../swim/node-metrics.js';
import { payloadOf } from './arguments.js';
import { Calls } from './calls/calls.js';
import { ClusterError } from './cluster-error.js';
import {
  type ClusterEvent,
  type Json,
  type Payload,
  QueryEvent,
  UserEvent,
} from './cluster-events.js';
import { sameNameText } from './collisions.js';
import { type ClusterNotice, EngineLink } from './engine-link.js';
import type { Listeners } from './listeners.js';
import { type LostEventsNotice, lostEventsText } from './lost-events.js';
import { logOwnAddress, type OwnAddressNotice } from './own-address.js';
import { joinWarning } from './own-discovery.js';
import { Ownership } from './ownership.js';
import {
  type Query,
  type QueryOptions,
  queryRequest,
  RunningQueries,
  RunningQuery,
} from './query.js';
import { Responders } from './responders.js';

/**
 * Publishes every event of every cluster in this process as `{ node, event }`, for tools such as
 * OpenTelemetry.
 */
const eventChannel = channel('tserf:event');

/** Maximum number of queries that wait for startup. One more releases them all. */
const heldLimit = 1_024;

interface StateOptions {
  /** Whether the engine runs in a worker thread. */
  readonly thread: boolean;
  readonly intercept: Intercept | undefined;
  readonly tracing: boolean;
  readonly responseLimitBytes: number;
}

/**
 * The state behind a `Cluster`. It applies the engine's notices to the member list, and routes them
 * to listeners, queries and responders.
 */
export class ClusterState {
  readonly link: EngineLink;
  readonly listeners: Listeners;
  readonly responders = new Responders((level, text) => this.listeners.log(level, text));
  readonly #queries = new RunningQueries();
  readonly calls: Calls;
  readonly ownership = new Ownership({
    members: () => this.members,
    excluded: () => (mayOwn(this.#joinState) && !this.#stoppedOwning ? undefined : this.#name),
    listenerFailed: (error) => this.listeners.failed('watchOwners', error),
  });
  readonly metrics = new Metrics(nodeMetrics);
  onOwnAddress = (notice: OwnAddressNotice): void => logOwnAddress(this.listeners, notice);
  onLostEvents: ((notice: LostEventsNotice) => void) | undefined;
  onJoinState = (state: JoinState): void => this.#logJoinState(state);
  #meetOthers = (): void => {};
  /** Resolves once the list has another member. */
  readonly metOthers = new Promise<void>((resolve) => {
    this.#meetOthers = resolve;
  });
  readonly #members = new Map<string, SerfMember>();
  /** Cached array of the members. Invalidated whenever one changes. */
  #memberList: readonly SerfMember[] | undefined;
  #bind: { readonly host: string; readonly port: number } | undefined;
  readonly #name: string;
  #joinState: JoinState = 'joining';
  #stoppedOwning: Promise<void> | undefined;
  /** The queries that wait for startup, or `undefined` once it is over. */
  #held: (() => void)[] | undefined = [];

  constructor(
    name: string,
    listeners: Listeners,
    { thread, intercept, ...callOptions }: StateOptions,
  ) {
    this.#name = name;
    this.listeners = listeners;
    this.link = new EngineLink(
      thread,
      {
        notice: (notice) => this.#handleNotice(notice),
        ended: (end) => this.#ended(end),
      },
      intercept,
    );
    this.calls = new Calls({
      ...callOptions,
      owners: this.ownership,
      metrics: this.metrics,
      member: (member) => this.member(member),
      assertRunning: () => this.link.assertRunning(),
      send: (batches) => this.link.sendBatches(batches),
      afterTurn: (run) => setImmediate(run),
      debug: (text) => listeners.log('DEBUG', text),
      warn: (text) => listeners.report('WARN', text),
    });
    const dropped = () => this.listeners.dropped + this.#queries.dropped;
    this.metrics.observe('dropped_deliveries', dropped);
    this.metrics.observe('unanswered_queries', () => this.responders.unanswered);
  }

  /** Undefined until the node has started. */
  get bind(): { readonly host: string; readonly port: number } | undefined {
    return this.#bind;
  }

  get members(): readonly SerfMember[] {
    this.#memberList ??= Object.freeze([...this.#members.values()]);
    return this.#memberList;
  }

  member(name: string): SerfMember | undefined {
    return this.#members.get(name);
  }

  /** Delivers the requests and queries that arrived during startup, and holds no further ones. */
  releaseHeld(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const deliver of held) deliver();
    this.calls.received.open();
  }

  /** Gives up this node's keys for good. Resolves when the listeners have dealt with that. */
  stopOwning(): Promise<void> {
    this.#stoppedOwning ??= this.ownership.membersChanged();
    return this.#stoppedOwning;
  }

  /** Sends a query and routes its responses to the returned object. */
  async query(name: string, payload: Payload | Json, options: QueryOptions): Promise<Query> {
    const asked = queryRequest(name, payload, options);
    const request = this.link.nextRequest();
    const query = new RunningQuery(name, () => {
      this.#queries.remove(request);
      // This fails only if the node has stopped, which also closes its queries.
      this.link.expectOk({ type: 'endQuery', query: request }).catch(() => undefined);
    });
    this.#queries.add(request, query);
    const { signal } = options;
    try {
      await abortable(signal, () => this.link.request({ type: 'query', query: asked }, request));
      query.endOnAbort(signal);
      return query;
    } catch (error) {
      this.#queries.remove(request);
      throw error;
    }
  }

  #handleNotice(notice: ClusterNotice): void {
    switch (notice.type) {
      case 'started':
        this.#bind = notice.bind;
        this.#memberChanged(notice.local);
        break;
      case 'memberChanged':
        this.#memberChanged(notice.member);
        break;
      case 'memberForgotten':
        this.#members.delete(notice.name);
        this.#memberList = undefined;
        // A member may leave and be pruned within one batch of notices.
        this.calls.memberGone(notice.name, 'left');
        void this.ownership.membersChanged();
        break;
      case 'event':
        this.#handleEvent(notice.event);
        break;
      case 'joinState':
        this.#joinState = notice.state;
        this.onJoinState(notice.state);
        void this.ownership.membersChanged();
        break;
      case 'batch':
      case 'batchSettled':
      case 'callsBroken':
        this.calls.handleNotice(notice);
        break;
      case 'queryStarted':
      case 'queryAck':
      case 'queryResponse':
      case 'queryDone':
        this.#queries.handleNotice(notice);
        break;
      case 'nameClaimed':
        // A logger already gets Serf's message about this.
        if (!this.listeners.hasLogger)
          this.listeners.report('WARN', sameNameText(this.#name, notice.rival));
        break;
      case 'conflictLost': {
        const text = `another member is also named '${this.#name}' and won the cluster's vote`;
        const remedy = 'give each member a unique name';
        void this.stopOwning();
        this.link.evict(withRemedy(new ClusterError('NAME_CONFLICT', text), remedy));
        break;
      }
      case 'eventsLost':
        // The engine logs each late event itself.
        if (notice.cause === 'backlog')
          this.listeners.lost(`${notice.count} ${lostEventsText('backlog')}`);
        this.onLostEvents?.(notice);
        break;
      case 'ownAddress':
        this.onOwnAddress(notice);
        break;
      case 'log':
        this.listeners.log(notice.level, notice.text);
        break;
      default:
        notice satisfies never;
    }
  }

  #afterStartup(deliver: () => void): void {
    if (this.#held === undefined) deliver();
    else if (this.#held.push(deliver) > heldLimit) this.releaseHeld();
  }

  #logJoinState(state: JoinState): void {
    const warning = joinWarning(state);
    if (warning !== undefined) this.listeners.log('WARN', `cluster: ${warning}`);
  }

  #memberChanged(member: SerfMember): void {
    const { name, status } = member;
    this.#members.set(name, member);
    this.#memberList = undefined;
    if (name !== this.#name) this.#meetOthers();
    if (status === 'left' || status === 'failed') this.calls.memberGone(name, status);
    void this.ownership.membersChanged();
  }

  #handleEvent(event: Extract<ClusterNotice, { type: 'event' }>['event']): void {
    switch (event.type) {
      case 'user':
        this.#deliver(new UserEvent(event));
        break;
      case 'query': {
        const respond = async (payload: Payload): Promise<void> => {
          const answer = payloadOf(payload);
          await this.link.expectOk({ type: 'respond', query: event.query, payload: answer });
        };
        const query = new QueryEvent({ ...event, respond });
        this.#afterStartup(() => {
          if (!query.name.startsWith(programPrefix)) this.#deliver(query);
          void this.responders.answer(query);
        });
        break;
      }
      default:
        this.#deliver(event);
    }
  }

  #deliver(event: ClusterEvent): void {
    if (eventChannel.hasSubscribers) eventChannel.publish({ node: this.#name, event });
    this.listeners.event(event);
  }

  #ended(end: ClusterError): void {
    void this.stopOwning();
    this.#held = undefined;
    const hasCrashed = end.code === 'ENGINE_DIED';
    if (hasCrashed) this.listeners.log('ERR', `serf: ${end.message}`);
    this.#queries.fail(end, hasCrashed);
    this.calls.end(end);
    this.listeners.end(hasCrashed ? end : undefined);
  }
}
