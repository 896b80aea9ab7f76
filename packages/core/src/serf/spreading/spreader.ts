import type { Broadcast, BroadcastQueue } from '../../swim/broadcast-queue.js';
import type { Member } from '../../swim/member.js';
import { isPresent } from '../../swim/member-list.js';
import { choose } from '../../swim/random.js';
import { retransmitLimit } from '../../swim/scaling.js';
import type { Endpoint } from '../../wire/endpoint.js';
import { serfMessageType } from '../../wire/serf-messages.js';
import type { BroadcastQueues, Share } from '../broadcast-queues.js';
import type { SerfContext } from '../context.js';
import type { SerfOptions } from '../options.js';
import { serfSlots } from '../seen-messages.js';
import { HeardMessages } from './heard-messages.js';
import { type Neighbors, Rings, ringCount } from './rings.js';

/** The refill rate and capacity of the token bucket that limits bursts. */
const burstsPerSecond = 50;
const burstDepth = 10;

/** Messages that arrive within this time share a packet. */
const gatherMs = 2;

/** Maximum number of packets per target in one burst. */
const packetsPerBurst = 8;

/** How long to wait after a burst for every feeder to send the same message to this node. */
const silenceMs = 25;

/** If the retransmit limit is below this, some transmissions are reserved for the gossip ticks. */
const fewTransmits = 6;
const reservedTransmits = 2;

/**
 * Above this size, a cluster that includes Serf members sends queries only on gossip ticks. Serf
 * members reply without jitter, and many replies would be lost if all of them arrived within
 * milliseconds.
 */
const queryBurstMembers = 200;

/** Throttles ring rebuilds while many members are leaving. Slightly stale rings do no harm. */
const rebuildDelayMsPerMember = 0.1;

interface Sent {
  readonly broadcast: Broadcast;
  readonly queue: BroadcastQueue;
}

interface Burst {
  readonly atMs: number;
  readonly messages: readonly Sent[];
}

/**
 * Spreads user events, queries and alive messages. A new message is sent immediately to this node's
 * successors on a few hash rings, which all members derive from the same list, so it reaches
 * everyone within milliseconds. If a member should have sent the message to this node but didn't,
 * it is assumed to have missed it and gets a copy. The remaining transmissions go out on the gossip
 * ticks, in case some members were temporarily unable to receive.
 */
export class Spreader {
  readonly #context: SerfContext;
  readonly #queues: BroadcastQueues;
  readonly #heard = new HeardMessages();
  readonly #rings: Rings;
  #rebuiltMs = Number.NEGATIVE_INFINITY;
  #tokens = burstDepth;
  #refilledMs = 0;
  #lastBurstMs = Number.NEGATIVE_INFINITY;
  /** When the next burst is due; undefined while none is scheduled. */
  #dueMs: number | undefined;
  /** Bursts whose feeders haven't been checked yet, oldest first. */
  #unchecked: Burst[] = [];
  /** Feeders that were missing a message in recent checks and have sent nothing since. */
  readonly #silent = new Map<string, Member>();
  #latest: string[] = [];

  constructor(context: SerfContext, queues: BroadcastQueues) {
    this.#context = context;
    this.#queues = queues;
    this.#rings = new Rings(context.self);
  }

  /** Called when a member joins or changes. */
  found(member: Member): void {
    this.#rings.remove(member);
    this.#rings.add(member);
  }

  lost(member: Member): void {
    this.#rings.remove(member);
  }

  /** Called when a message arrives in a packet. */
  heard(message: Uint8Array, from: Endpoint): void {
    if (message[0] === serfMessageType.queryResponse) return;
    this.#heard.add(message, from, this.#context.nowMs);
    if (this.#silent.size === 0) return;
    for (const [name, { endpoint }] of this.#silent)
      if (endpoint.port === from.port && endpoint.host === from.host) this.#silent.delete(name);
  }

  /** Sends new messages, or schedules a burst for them. Call this after every input. */
  flush(): void {
    const { nowMs, swim } = this.#context;
    if (swim.aliveCount < 2 || !this.#isEnabled || !this.#hasUnsent) return;
    const dueMs = this.#nextBurstMs();
    if (dueMs <= nowMs) this.#burst();
    else if (this.#dueMs === undefined || dueMs < this.#dueMs) {
      this.#dueMs = dueMs;
      this.#context.schedule({ type: 'burst' }, dueMs - nowMs);
    }
  }

  /** Handles the `burst` timer. The caller then calls `flush`. */
  burstDue(): void {
    if (this.#dueMs !== undefined && this.#context.nowMs >= this.#dueMs) this.#dueMs = undefined;
  }

  /**
   * Handles the `silence` timer by sending a burst's messages to the feeders that haven't sent
   * them.
   */
  silenceDue(): void {
    const { nowMs } = this.#context;
    while ((this.#unchecked[0]?.atMs ?? Number.POSITIVE_INFINITY) + silenceMs <= nowMs) {
      const { messages } = this.#unchecked.shift() as Burst;
      for (const feeder of this.#findNeighbors().feeders) this.#repair(feeder, messages);
    }
  }

  /**
   * Retransmits messages on a gossip tick, to one member at a time so that the transmissions are
   * spread over time.
   */
  tick(): void {
    if (!this.#isEnabled) return;
    const { memberCount } = this.#context.swim;
    // The ticks would take minutes to repeat a long burst, most of which Serf members drop as too old.
    for (const queue of this.#burstQueues) queue.repeatOnlyLatest(serfSlots);
    const share: Share = (queue) => (this.#burstQueues.includes(queue) ? 'repeats' : 'none');
    // If there is no receiver left, the messages are dropped.
    const repeats = [
      ...this.#queues.collect(memberCount, share),
      ...this.#queues.collectOversized(memberCount, share),
    ];
    const receiver = repeats.length > 0 ? this.#nextReceiver() : undefined;
    if (receiver !== undefined) this.#send([receiver], repeats);
  }

  /**
   * Returns messages to piggyback on a membership packet. Messages that spread in bursts are only
   * piggybacked as retransmissions, and only on probes and acks. In a small cluster they aren't
   * piggybacked at all, because they have just one transmission per member, which must not be
   * wasted on a random receiver.
   */
  fill(limitBytes: number, isProbe: boolean): Uint8Array[] {
    const { swim } = this.#context;
    const share = (queue: BroadcastQueue) => {
      if (!this.#burstQueues.includes(queue)) return 'all';
      return isProbe && this.#transmitLimit >= fewTransmits ? 'repeats' : 'none';
    };
    const messages = this.#queues.collect(swim.memberCount, share, limitBytes);
    for (const { length } of messages) swim.metrics.add('serf.msgs.sent', length);
    return messages;
  }

  /** Returns messages that are too large for `fill`, to send along with a gossip packet. */
  oversized(): Uint8Array[] {
    const { swim } = this.#context;
    const share: Share = (queue) => (this.#burstQueues.includes(queue) ? 'none' : 'all');
    const messages = this.#queues.collectOversized(swim.memberCount, share);
    for (const { length } of messages) swim.metrics.add('serf.msgs.sent', length);
    return messages;
  }

  get #isEnabled(): boolean {
    return burstsAreEnabled(this.#context.options);
  }

  /** How many times each message is sent. */
  get #transmitLimit(): number {
    const { swim, options } = this.#context;
    return retransmitLimit(options.swim.retransmitMult, swim.memberCount);
  }

  /**
   * The queues whose messages are sent immediately. The intent queue isn't included: a leave intent
   * is followed by a membership message that waits for the next gossip tick anyway.
   */
  get #burstQueues(): readonly BroadcastQueue[] {
    const { queries, events } = this.#queues;
    if (!this.#isEnabled) return [];
    return this.#burstsQueries ? [queries, events] : [events];
  }

  get #burstsQueries(): boolean {
    return !this.#rings.isMixed || this.#context.swim.aliveCount <= queryBurstMembers;
  }

  get #hasUnsent(): boolean {
    const { queries, events } = this.#queues;
    if (events.unsentCount > 0 || (queries.unsentCount > 0 && this.#burstsQueries)) return true;
    return this.#context.swim.freshAlive().length > 0;
  }

  /**
   * Returns when the next burst is allowed: once the bucket has a token and `gatherMs` has passed
   * since the last one. A full packet doesn't need a token.
   */
  #nextBurstMs(): number {
    const { nowMs } = this.#context;
    const refill = ((nowMs - this.#refilledMs) * burstsPerSecond) / 1_000;
    this.#tokens = Math.min(burstDepth, this.#tokens + refill);
    this.#refilledMs = nowMs;
    const gatheredMs = this.#lastBurstMs + gatherMs;
    if (this.#tokens >= 1 || this.#queues.hasFullPacket(this.#burstQueues)) return gatheredMs;
    return Math.max(gatheredMs, nowMs + ((1 - this.#tokens) * 1_000) / burstsPerSecond);
  }

  #burst(): void {
    const { nowMs, swim } = this.#context;
    const { targets } = this.#findNeighbors();
    if (targets.length === 0) return;
    const alive = swim.freshAlive();
    const messages = this.#burstQueues.flatMap((queue) =>
      queue.unsent().map((broadcast) => ({ broadcast, queue, message: broadcast.message })),
    );
    // Alive messages go first, so that a flood of events can't delay them.
    for (const packet of this.#queues.pack(alive))
      this.#context.feedSwim({ type: 'spread', to: targets, alive: packet, bodies: [] });
    const packets = this.#queues.pack(messages).slice(0, packetsPerBurst);
    for (const packet of packets) this.#send(targets, packet.map(messageOf));
    this.#tokens = Math.max(0, this.#tokens - 1);
    this.#lastBurstMs = nowMs;
    const sent = packets.flat();
    if (sent.length === 0) return;
    for (const { broadcast, queue } of sent)
      queue.sent(broadcast, targets.length, swim.memberCount);
    this.#unchecked.push({ atMs: nowMs, messages: sent });
    this.#context.schedule({ type: 'silence' }, silenceMs);
    // Schedule another burst for the remaining messages.
    if (sent.length < messages.length) this.flush();
  }

  #repair(feeder: Member, messages: readonly Sent[]): void {
    const { memberCount } = this.#context.swim;
    const limit = this.#transmitLimit;
    const maxTransmits = limit < fewTransmits ? limit - reservedTransmits : limit;
    const missing = messages.filter(
      ({ broadcast: { message, transmits } }) =>
        transmits < maxTransmits && !this.#heard.hasSent(feeder.endpoint, message),
    );
    if (missing.length === 0) return;
    this.#silent.set(feeder.name, feeder);
    for (const packet of this.#queues.pack(missing.map(({ broadcast }) => broadcast)))
      this.#send([feeder], packet.map(messageOf));
    for (const { broadcast, queue } of missing) queue.sent(broadcast, 1, memberCount);
  }

  #send(to: readonly Member[], bodies: readonly Uint8Array[]): void {
    const { metrics } = this.#context.swim;
    for (const _ of to) for (const { length } of bodies) metrics.add('serf.msgs.sent', length);
    this.#context.feedSwim({ type: 'spread', to, alive: [], bodies });
  }

  /** Picks a silent feeder, or else a random member that wasn't picked recently. */
  #nextReceiver(): Member | undefined {
    const { swim, random, self } = this.#context;
    for (const [name] of this.#silent) {
      this.#silent.delete(name);
      const member = swim.member(name);
      if (member !== undefined && isPresent(member)) return member;
    }
    const members = swim.allMembers();
    const { targets } = this.#findNeighbors();
    const isOther = (member: Member) => member.name !== self && isPresent(member);
    const isNew = (member: Member) =>
      isOther(member) && !targets.includes(member) && !this.#latest.includes(member.name);
    const [chosen = choose(1, members, isOther, random)[0]] = choose(1, members, isNew, random);
    if (chosen !== undefined)
      this.#latest = [...this.#latest, chosen.name].slice(-this.#transmitLimit);
    return chosen;
  }

  #findNeighbors(): Neighbors {
    const { nowMs, swim } = this.#context;
    const isDue = nowMs - this.#rebuiltMs >= swim.memberCount * rebuildDelayMsPerMember;
    if (this.#rings.isOutdated && isDue) {
      this.#rings.rebuild(swim.members());
      this.#rebuiltMs = nowMs;
    }
    const transmits = this.#transmitLimit;
    // Reserve the last transmission for a repair, unless it is needed to reach Serf members.
    const limit = Math.max(1, this.#rings.isMixed ? transmits : transmits - 1);
    return this.#rings.neighbors(ringCount(transmits), limit);
  }
}

/** Whether new messages are sent at once, and not only on the gossip ticks. */
export function burstsAreEnabled({ disableBursts, swim }: SerfOptions): boolean {
  return !disableBursts && swim.gossipNodes > 0 && swim.gossipIntervalMs > 0;
}

function messageOf({ message }: Pick<Broadcast, 'message'>): Uint8Array {
  return message;
}
