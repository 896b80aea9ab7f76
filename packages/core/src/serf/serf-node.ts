import type { Coordinate } from '../coordinates/coordinate.js';
import type { SwimInput } from '../swim/input.js';
import type { NodeMetrics } from '../swim/node-metrics.js';
import type { SwimNotice } from '../swim/output.js';
import type { Random } from '../swim/random.js';
import type { Swim } from '../swim/swim.js';
import { type Endpoint, formatEndpoint, sameEndpoint } from '../wire/endpoint.js';
import type { NodeState } from './context.js';
import type { MemberLists, SerfInput } from './input.js';
import { hasMarker } from './marker.js';
import { endpointOfMember, type SerfMember } from './member.js';
import type { Members } from './members.js';
import { move } from './move.js';
import { NodeParts } from './node-parts.js';
import { countersOf, measureQueues, type SerfCounters, statsOf } from './node-statistics.js';
import type { SerfOptions } from './options.js';
import { optionsProblem } from './options-problem.js';
import type { SerfOutput } from './output.js';
import type { RestoredState } from './snapshot/restored-state.js';
import type { ClockTimes } from './snapshot/snapshot-recorder.js';
import type { SerfTimer } from './timer.js';

/** Read access to the membership layer. */
export type MembershipView = Pick<
  Swim,
  'allMembers' | 'member' | 'memberCount' | 'healthScore' | 'queuedBroadcasts' | 'droppedBroadcasts'
>;

const tickIntervals = {
  reapTick: 'reapIntervalMs',
  reconnectTick: 'reconnectIntervalMs',
  healTick: 'healIntervalMs',
  queueCheckTick: 'queueCheckIntervalMs',
} as const;

type Tick = keyof typeof tickIntervals;

/**
 * A complete node without any I/O: the membership layer, with Serf's members, intents, events and
 * queries on top. It is a state machine that takes inputs and returns outputs, and never reads a
 * clock or blocks.
 */
export class SerfNode {
  readonly #parts: NodeParts;

  /**
   * Creates a node. Feed it a `start` input first.
   *
   * @param restored The state from a snapshot, if any.
   * @param keys The raw encryption keys, primary first. Empty means no encryption.
   * @param persistsKeys Whether the shell saves changed keys and reports the result with
   *   `keyringSaved`.
   * @throws {Error} If the options are invalid.
   */
  constructor(
    options: SerfOptions,
    random: Random,
    restored?: RestoredState,
    keys: readonly Uint8Array[] = [],
    persistsKeys = false,
  ) {
    const problem = optionsProblem(options);
    if (problem !== undefined) throw new Error(problem);
    const setup = { restored, keys, persistsKeys };
    this.#parts = new NodeParts(options, random, setup, (notice) => this.#handleNotice(notice));
  }

  /** Handles one input at `nowMs` (monotonic) and returns what the shell must do. */
  handle(input: SerfInput, nowMs: number): SerfOutput[] {
    const { context, events, leaves, missedEvents, spreader, crashWatch } = this.#parts;
    context.nowMs = nowMs;
    this.#handleInput(input);
    events.release();
    spreader.flush();
    crashWatch.flush();
    missedEvents.watch();
    leaves.settle();
    return context.takeOutputs();
  }

  /** This node as the other members see it. Throws before the `start` input. */
  get local(): SerfMember {
    const member = this.#parts.members.get(this.#parts.context.self);
    if (member === undefined) throw new Error('the node has not been started');
    return member;
  }

  get state(): NodeState {
    return this.#parts.context.state;
  }

  get membership(): MembershipView {
    return this.#parts.context.swim;
  }

  /** This node's metrics registry, shared by all layers and the shell. */
  get metrics(): NodeMetrics {
    return this.#parts.context.swim.metrics;
  }

  /** Number of members of any status, including this node. */
  get memberCount(): number {
    return this.#parts.members.size;
  }

  members(): readonly SerfMember[] {
    return this.#parts.members.all();
  }

  member(name: string): SerfMember | undefined {
    return this.#parts.members.get(name);
  }

  /** Whether a member has this address, and has announced that it runs tserf. */
  isTserf(name: string, at: Endpoint): boolean {
    const member = this.#parts.context.swim.member(name);
    return member !== undefined && sameEndpoint(member.endpoint, at) && hasMarker(member.meta);
  }

  /** The member lists, to pass to another node's `adoptMembers` input. */
  get memberLists(): MemberLists {
    return { serf: this.#parts.members.records, swim: this.#parts.context.swim.memberList };
  }

  /** The Lamport times of the next intent, event and query, under the names that snapshots use. */
  get clocks(): ClockTimes {
    return {
      clock: this.#parts.intents.clock.time,
      'event-clock': this.#parts.events.seen.clock.time,
      'query-clock': this.#parts.receivedQueries.seen.clock.time,
    };
  }

  /**
   * The coordinate of a member; `undefined` if it has not been probed yet or coordinates are
   * disabled.
   */
  coordinate(name: string): Coordinate | undefined {
    return this.#parts.coordinates.coordinate(name);
  }

  stats(): Record<string, string> {
    return statsOf(this.#parts);
  }

  get counters(): SerfCounters {
    return countersOf(this.#parts);
  }

  #handleInput(input: SerfInput): void {
    const { context, sentQueries, healing, leaves, crashWatch } = this.#parts;
    switch (input.type) {
      case 'start':
        context.feedSwim(input);
        for (const tick of Object.keys(tickIntervals)) this.#scheduleTick(tick as Tick);
        break;
      case 'timer':
        this.#handleTimer(input.timer);
        break;
      case 'message':
        if (input.message.type === 'user') this.#receive(input.message.body, input.from);
        else context.feedSwim(input as SwimInput);
        if (input.message.type === 'ping') healing.pingedBy(input.message);
        break;
      case 'watchOpened':
        crashWatch.opened(input.watch);
        break;
      case 'watchEnded':
        crashWatch.ended(input.watch, input.end);
        break;
      case 'portChecked':
        crashWatch.portChecked(input.watch, input.port);
        break;
      case 'joinCompleted':
        if (input.contacted > 0) this.#parts.intents.announceJoin();
        break;
      case 'seedFound':
        if (this.state === 'alive') healing.seeds.found(input.address, input.endpoints);
        break;
      case 'seekSeeds':
        healing.seeds.begin(input);
        break;
      case 'rejoinEnded':
        healing.seeds.rejoinEnded();
        break;
      case 'joinAnswered':
        healing.seeds.answered(input.from, input.outcome);
        break;
      case 'seedReached':
        this.#parts.intents.announceJoin();
        break;
      case 'adoptMembers':
        this.#parts.members.adopt(input.from.serf);
        context.feedSwim({ type: 'adoptMembers', list: input.from.swim });
        crashWatch.adopted();
        break;
      case 'move':
        move(context, input.address);
        break;
      case 'leave':
        leaves.leave(input.request);
        break;
      case 'forceLeave':
        leaves.forceLeave(input.request, input.node, input.prune);
        break;
      case 'updateTags':
        this.#parts.tags.update(input.request, input.changes);
        break;
      case 'descriptorsChanged':
        this.#parts.fitness.descriptorsChanged(input.areExhausted);
        break;
      case 'threadChanged':
        this.#parts.fitness.threadChanged(input.state);
        break;
      case 'userEvent':
        this.#parts.events.send(input.request, input);
        break;
      case 'query':
        sentQueries.request(input.request, input.query);
        break;
      case 'endQuery':
        sentQueries.endRequest(input.request, input.query);
        break;
      case 'respond':
        this.#parts.receivedQueries.respond(input.request, input.query, input.payload);
        break;
      case 'keys':
        this.#parts.sentKeyQueries.request(input);
        break;
      case 'keyringSaved':
        this.#parts.receivedKeyQueries.saved(input.change, input.error);
        break;
      case 'packetOverhead':
        this.#parts.queues.setPacketOverhead(input.bytes);
        context.feedSwim(input);
        break;
      default:
        context.feedSwim(input);
    }
  }

  #handleTimer(timer: SerfTimer): void {
    const { context, members, queues, leaves } = this.#parts;
    switch (timer.type) {
      case 'swim':
        context.feedSwim({ type: 'timer', timer: timer.timer });
        if (timer.timer.type !== 'gossipTick') break;
        this.#parts.spreader.tick();
        this.#parts.crashWatch.tick();
        break;
      case 'reapTick':
        members.reap(context.nowMs);
        leaves.remindOverdue();
        this.#scheduleTick(timer.type);
        break;
      case 'reconnectTick':
        this.#reconnect();
        this.#scheduleTick(timer.type);
        break;
      case 'healTick':
        if (this.state === 'alive') this.#parts.healing.tick();
        this.#scheduleTick(timer.type);
        break;
      case 'failedPings':
        this.#parts.healing.pingFailed(timer.dueMs);
        break;
      case 'seedSearch':
        this.#parts.healing.seeds.wake();
        break;
      case 'queueCheckTick':
        measureQueues(this.#parts);
        this.#parts.events.recent.expire(context.nowMs);
        for (const report of queues.check(members.size)) context.emit(report);
        this.#scheduleTick(timer.type);
        break;
      case 'merge':
        this.#parts.exchange.continueMerge();
        break;
      case 'broadcastWait':
        leaves.timedOut(timer.request);
        break;
      case 'burst':
        this.#parts.spreader.burstDue();
        break;
      case 'silence':
        this.#parts.spreader.silenceDue();
        break;
      case 'missedEvents':
        this.#parts.missedEvents.due();
        break;
      case 'fitness':
        this.#parts.fitness.reconcile();
        break;
      case 'leavePropagated':
        leaves.propagated();
        break;
      case 'queryDeadline':
        this.#parts.sentQueries.deadline(timer.query);
        break;
      case 'reply':
        this.#parts.replies.due(timer.reply);
        break;
      case 'crashCheck':
        this.#parts.crashWatch.step(timer.watch);
        break;
      default:
        timer satisfies never;
    }
  }

  #handleNotice(notice: SwimNotice): void {
    const { context, members, spreader, healing, conflicts, crashWatch } = this.#parts;
    switch (notice.type) {
      case 'joined':
        spreader.found(notice.member);
        crashWatch.found(notice.member);
        this.#parts.returns.found(notice.member);
        members.joined(notice.member, context.nowMs);
        break;
      case 'departed':
        spreader.lost(notice.member);
        crashWatch.lost(notice.member);
        members.departed(notice.member, context.nowMs);
        this.#parts.sentQueries.memberGone(notice.member.name);
        break;
      case 'updated':
        spreader.found(notice.member);
        crashWatch.found(notice.member);
        members.updated(notice.member);
        break;
      case 'conflict':
        conflicts.found(notice);
        break;
      case 'userState':
        this.#parts.exchange.receive(notice);
        break;
      case 'broadcastFinished':
        if (!this.#parts.tags.announced(notice)) this.#parts.leaves.membershipLeft(notice);
        break;
      case 'outageReported':
        this.#parts.fitness.outageReported();
        break;
      case 'pingComplete':
        this.#parts.coordinates.measured(notice);
        break;
      case 'pingResult':
        if (crashWatch.pinged(notice) || healing.pinged(notice)) break;
        conflicts.rivalPinged(notice.rttMs !== undefined);
        break;
      default:
        notice satisfies never;
    }
  }

  /** Handles a Serf message. */
  #receive(body: Uint8Array, from: Endpoint): void {
    const { context, router, spreader } = this.#parts;
    spreader.heard(body, from);
    context.swim.metrics.add('serf.msgs.received', body.length);
    router.receive(body);
  }

  #reconnect(): void {
    const { context, members } = this.#parts;
    if (context.state !== 'alive') return;
    const member = reconnectTarget(members, context.random);
    if (member === undefined) return;
    const { name: node } = member;
    const to = endpointOfMember(member);
    const address = formatEndpoint(to);
    context.emit({ type: 'report', code: 'reconnecting', node, address });
    context.emit({ type: 'pushPull', to, node, join: true });
  }

  /** An interval of 0 disables the tick. */
  #scheduleTick(type: Tick): void {
    const { context } = this.#parts;
    const intervalMs = context.options[tickIntervals[type]];
    if (intervalMs > 0) context.schedule({ type }, intervalMs);
  }
}

/**
 * Chooses a failed member to dial in this round, if any. The probability is the ratio of failed to
 * live members, so that the cluster as a whole dials each failed member about once per round
 * (protocol/serf §11.1).
 */
export function reconnectTarget(
  members: Pick<Members, 'size' | 'leftCount' | 'failed'>,
  random: Random,
): SerfMember | undefined {
  const failed = members.failed();
  if (failed.length === 0) return undefined;
  const present = members.size - failed.length - members.leftCount;
  if (random() > failed.length / Math.max(1, present)) return undefined;
  return failed[Math.floor(random() * failed.length)];
}
