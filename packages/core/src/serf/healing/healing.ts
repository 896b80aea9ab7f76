import type { SwimNotice } from '../../swim/output.js';
import { type Endpoint, formatEndpoint } from '../../wire/endpoint.js';
import type { SerfContext } from '../context.js';
import { endpointOfMember } from '../member.js';
import type { Members } from '../members.js';
import type { SerfOutput } from '../output.js';
import type { KnownPeer } from '../snapshot/restored-state.js';
import { LostPeers } from './lost-peers.js';
import { type Presence, Seeds } from './seeds.js';

/** More than half of a very large cluster, in less memory than its member list. */
const lostPeerLimit = 8_192;

/**
 * Reunites a cluster after a partition of any length, which Serf does not do. This node pings lost peers, and looks up and
 * contacts the seeds again for as long as they are missing.
 */
export class Healing {
  readonly #context: SerfContext;
  readonly #members: Members;
  readonly #lost = new LostPeers(lostPeerLimit);
  readonly #seeds: Seeds;
  /** Pings that were not answered yet. */
  readonly #pinged = new Map<number, KnownPeer>();
  #lastToken = 0;
  /**
   * Whether another node was ever a member here, before a restart too. Then a contact ends a partition, and events from the
   * other side are wanted. Otherwise it is this node's first join, where the option `replaySeeds` decides.
   */
  #hadMembers = false;

  constructor(context: SerfContext, members: Members) {
    this.#context = context;
    this.#members = members;
    const { seeds, healIntervalMs } = context.options;
    this.#seeds = new Seeds(seeds, context.random, healIntervalMs);
  }

  /** Peers that are not members and that this node pings now and then. */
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

  /** Sees the outputs of the node, and notes the changes of the member list. */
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
        // A member that left, or was forced to leave, does not come back.
        for (const member of event.members) {
          if (member.status !== 'failed') continue;
          this.#lost.add({ name: member.name, endpoint: endpointOfMember(member) });
        }
        break;
      default:
    }
  }

  /** A leave intent names a node that is not a member. */
  strangerLeft(name: string): void {
    if (this.#lost.forget(name)) this.#context.emit({ type: 'peerForgotten', name });
  }

  /** Pings a few lost peers, and looks up the seeds that are due. */
  tick(): void {
    const { random, nowMs, emit } = this.#context;
    const presence = this.#presence();
    const peers = this.#lost.choose(presence.members, random);
    for (const peer of peers) {
      // A member with another name has this address now: it cannot answer for the lost peer.
      if (!presence.has(peer.endpoint)) this.#ping(peer);
    }
    for (const address of this.#seeds.due(presence, nowMs)) emit({ type: 'lookUp', address });
  }

  /** Contacts the missing members at a seed's addresses, which are `undefined` when the look-up failed. */
  seedFound(address: string, endpoints: readonly Endpoint[] | undefined): void {
    const { nowMs, options, emit } = this.#context;
    for (const to of this.#seeds.found(address, endpoints, this.#presence(), nowMs)) {
      const where = formatEndpoint(to);
      emit({ type: 'report', code: 'contactingSeed', seed: address, address: where });
      emit({ type: 'contact', to, replay: this.#hadMembers || options.replaySeeds });
    }
  }

  /**
   * Handles the result of a ping; false if it was not a ping of this part. The answer to a ping by name proves that the lost
   * peer answered, and not another node that was given its address.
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
    // Other waits have tokens from 0 up.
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
