import type { SwimNotice } from '../../swim/output.js';
import { endpointOf, formatEndpoint } from '../../wire/endpoint.js';
import type { Ping } from '../../wire/messages.js';
import type { SerfContext } from '../context.js';
import { endpointOfMember } from '../member.js';
import type { Members } from '../members.js';
import type { SerfOutput } from '../output.js';
import type { KnownPeer } from '../snapshot/restored-state.js';
import { LostPeers } from './lost-peers.js';
import { RecentFailures } from './recent-failures.js';
import type { Returns } from './returns.js';
import { SeedSearch } from './seed-search.js';
import type { Presence } from './seeds.js';

/**
 * Maximum number of lost peers to track. This covers more than half of a very large cluster, and
 * uses less memory than its member list.
 */
const lostPeerLimit = 8_192;

/** Minimum interval between joins of members that this node only knows from their pings. */
const greetingIntervalMs = 2_000;

/**
 * Heals partitions of any duration, which Serf doesn't do. This node pings failed members and lost
 * peers, and keeps resolving and contacting the seeds for as long as they are missing.
 */
export class Healing {
  readonly seeds: SeedSearch;
  readonly #context: SerfContext;
  readonly #members: Members;
  readonly #lost = new LostPeers(lostPeerLimit);
  readonly #failures = new RecentFailures();
  readonly #returns: Returns;
  /** When the next round of pings to failed members is due. */
  #roundDueMs = Number.POSITIVE_INFINITY;
  /** Outstanding pings, by token. */
  readonly #pinged = new Map<number, KnownPeer>();
  #lastToken = 0;
  #greetedMs = Number.NEGATIVE_INFINITY;

  constructor(context: SerfContext, members: Members, returns: Returns) {
    this.#context = context;
    this.#members = members;
    this.#returns = returns;
    this.seeds = new SeedSearch(context, () => this.#presence());
  }

  /** Number of former members that this node still pings occasionally. */
  get lostPeers(): number {
    return this.#lost.size;
  }

  /** Adds the peers from before a restart. */
  restore(peers: readonly KnownPeer[]): void {
    for (const peer of peers) {
      if (peer.name === this.#context.self) continue;
      this.#lost.add(peer);
      this.seeds.knewMembers();
    }
  }

  /** Tracks membership changes by observing the node's outputs. */
  observe(output: SerfOutput): void {
    if (output.type !== 'event') return;
    const { event } = output;
    switch (event.type) {
      case 'member-join':
        for (const { name } of event.members) {
          this.#lost.forget(name);
          if (this.#failures.returned(name)) this.#scheduleRound();
          if (name !== this.#context.self) this.seeds.met();
        }
        break;
      case 'member-failed':
      case 'member-leave':
        for (const member of event.members) {
          this.seeds.missed(endpointOfMember(member));
          if (event.type === 'member-leave') this.#failures.forget(member.name);
          else this.#failures.add(member.name, this.#context.nowMs);
        }
        if (event.type === 'member-failed') this.#scheduleRound();
        break;
      case 'member-reap':
        // A member that left or was forced to leave isn't expected back.
        for (const member of event.members) {
          this.#failures.forget(member.name);
          if (member.status !== 'failed') continue;
          this.#lost.add({ name: member.name, endpoint: endpointOfMember(member) });
        }
        break;
      default:
    }
  }

  /** Called when a leave intent names a node that isn't a member. */
  nonMemberLeft(name: string): void {
    if (this.#lost.forget(name)) this.#context.emit({ type: 'peerForgotten', name });
  }

  /** Pings a few lost peers, and looks up the seeds that are due. */
  tick(): void {
    const { random } = this.#context;
    const presence = this.#presence();
    const peers = this.#lost.choose(presence.members, random);
    for (const peer of peers) {
      // Skip the peer if a different member now has its address.
      if (!presence.has(peer.endpoint)) this.#ping(peer, { stream: true });
    }
    this.seeds.lookUpDue();
  }

  /**
   * Called for every ping. A node that knows nobody, and is pinged by name, has restarted without the
   * others noticing. It joins them now, or it would own every key until their next push/pull.
   */
  pingedBy(ping: Ping): void {
    this.#returns.pingedBy(ping);
    const { self, state, nowMs, emit } = this.#context;
    const { sourceNode: node, sourceAddress, sourcePort } = ping;
    if (this.#members.size > 1 || !this.seeds.isSettled || state !== 'alive') return;
    const to = sourceAddress && endpointOf(sourceAddress, sourcePort);
    if (ping.node !== self || node === self || to === undefined) return;
    if (nowMs - this.#greetedMs < greetingIntervalMs) return;
    this.#greetedMs = nowMs;
    emit({ type: 'report', code: 'peerFound', node, address: formatEndpoint(to) });
    emit({ type: 'pushPull', to, node, join: true });
  }

  /** Handles the `failedPings` timer. */
  pingFailed(dueMs: number): void {
    const { state, random, nowMs } = this.#context;
    if (dueMs !== this.#roundDueMs || state !== 'alive') return;
    this.#roundDueMs = Number.POSITIVE_INFINITY;
    const presence = this.#presence();
    const name = this.#failures.choose(presence.members, nowMs, random);
    const member = name === undefined ? undefined : this.#members.failureOf(name)?.member;
    if (member !== undefined) {
      const peer = { name: member.name, endpoint: endpointOfMember(member) };
      if (!presence.has(peer.endpoint)) this.#ping(peer, { withoutGossip: true });
    }
    this.#scheduleRound();
  }

  /**
   * Handles the result of a ping, and returns false if this class didn't send it. The ping is
   * addressed by name, so an ack proves that the lost peer responded rather than another node that
   * inherited its address.
   */
  pinged({ token, rttMs }: Extract<SwimNotice, { type: 'pingResult' }>): boolean {
    const peer = this.#pinged.get(token);
    if (peer === undefined) return false;
    this.#pinged.delete(token);
    const { state, emit } = this.#context;
    if (rttMs === undefined || state !== 'alive') return true;
    const { name: node, endpoint: to } = peer;
    const found = { type: 'report', code: 'peerFound', node, address: formatEndpoint(to) } as const;
    if (this.#lost.has(node)) {
      emit(found);
      emit({ type: 'pushPull', to, node, join: true });
    } else if (this.#returns.repair(node, to)) emit(found);
    return true;
  }

  /** A failure or a return brings the next round forward, if the backoff has put it far off. */
  #scheduleRound(): void {
    const { nowMs, options } = this.#context;
    if (options.healIntervalMs <= 0 || options.reconnectIntervalMs <= 0) return;
    const roundMs = this.#failures.roundMs(nowMs);
    if (roundMs === undefined || nowMs + roundMs >= this.#roundDueMs) return;
    this.#roundDueMs = nowMs + roundMs;
    this.#context.schedule({ type: 'failedPings', dueMs: this.#roundDueMs }, roundMs);
  }

  #ping(peer: KnownPeer, how: { stream: true } | { withoutGossip: true }): void {
    // Use negative tokens, because other components count up from 0.
    this.#lastToken -= 1;
    this.#pinged.set(this.#lastToken, peer);
    const { name: node, endpoint: to } = peer;
    this.#context.feedSwim({ type: 'ping', token: this.#lastToken, node, to, ...how });
  }

  #presence(): Presence {
    const { size, failedCount, leftCount } = this.#members;
    return {
      members: size - failedCount - leftCount,
      has: (endpoint) => this.#context.swim.hasPresentAt(endpoint),
    };
  }
}
