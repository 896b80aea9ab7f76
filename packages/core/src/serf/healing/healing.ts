import type { SwimNotice } from '../../swim/output.js';
import { type Endpoint, formatEndpoint } from '../../wire/endpoint.js';
import type { SerfContext } from '../context.js';
import { endpointOfMember } from '../member.js';
import type { Members } from '../members.js';
import type { SerfOutput } from '../output.js';
import type { KnownPeer } from '../snapshot/restored-state.js';
import { LostPeers } from './lost-peers.js';
import { type Presence, Seeds } from './seeds.js';

/**
 * Maximum number of lost peers to track. This covers more than half of a very large cluster, and
 * uses less memory than its member list.
 */
const lostPeerLimit = 8_192;

/**
 * Heals partitions of any duration, which Serf doesn't do. This node pings lost peers, and keeps
 * resolving and contacting the seeds for as long as they are missing.
 */
export class Healing {
  readonly #context: SerfContext;
  readonly #members: Members;
  readonly #lost = new LostPeers(lostPeerLimit);
  readonly #seeds: Seeds;
  /** Outstanding pings, by token. */
  readonly #pinged = new Map<number, KnownPeer>();
  #lastToken = 0;
  /**
   * Whether this node has ever seen another member, including before a restart. If so, reaching a
   * seed heals a partition, and the other side's events should be replayed. Otherwise it is the
   * first join, and the `replaySeeds` option decides.
   */
  #hadMembers = false;

  constructor(context: SerfContext, members: Members) {
    this.#context = context;
    this.#members = members;
    const { seeds, healIntervalMs } = context.options;
    this.#seeds = new Seeds(seeds, context.random, healIntervalMs);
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
      this.#hadMembers = true;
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
          if (name !== this.#context.self) this.#hadMembers = true;
        }
        break;
      case 'member-failed':
      case 'member-leave':
        for (const member of event.members) {
          this.#seeds.missed(endpointOfMember(member), this.#context.nowMs);
        }
        break;
      case 'member-reap':
        // A member that left or was forced to leave isn't expected back.
        for (const member of event.members) {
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
    const { random, nowMs, emit } = this.#context;
    const presence = this.#presence();
    const peers = this.#lost.choose(presence.members, random);
    for (const peer of peers) {
      // Skip the peer if a different member now has its address.
      if (!presence.has(peer.endpoint)) this.#ping(peer);
    }
    for (const address of this.#seeds.due(presence, nowMs)) emit({ type: 'lookUp', address });
  }

  /**
   * Contacts each of a seed's addresses at which no live member is known. `endpoints` is
   * `undefined` if the lookup failed.
   */
  seedFound(address: string, endpoints: readonly Endpoint[] | undefined): void {
    const { nowMs, options, emit } = this.#context;
    for (const to of this.#seeds.found(address, endpoints, this.#presence(), nowMs)) {
      const where = formatEndpoint(to);
      emit({ type: 'report', code: 'contactingSeed', seed: address, address: where });
      emit({ type: 'contact', to, replay: this.#hadMembers || options.replaySeeds });
    }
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
    if (rttMs === undefined || state !== 'alive' || !this.#lost.has(peer.name)) return true;
    const { name: node, endpoint: to } = peer;
    emit({ type: 'report', code: 'peerFound', node, address: formatEndpoint(to) });
    emit({ type: 'pushPull', to, node, join: true });
    return true;
  }

  #ping(peer: KnownPeer): void {
    // Use negative tokens, because other components count up from 0.
    this.#lastToken -= 1;
    this.#pinged.set(this.#lastToken, peer);
    const { name: node, endpoint: to } = peer;
    this.#context.feedSwim({ type: 'ping', token: this.#lastToken, node, to, stream: true });
  }

  #presence(): Presence {
    const { size, failedCount, leftCount } = this.#members;
    return {
      members: size - failedCount - leftCount,
      has: (endpoint) => this.#context.swim.hasPresentAt(endpoint),
    };
  }
}
