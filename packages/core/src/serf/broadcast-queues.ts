import { type Broadcast, BroadcastQueue } from '../swim/broadcast-queue.js';
import { unfragmentedBytes } from '../wire/packet.js';
import type { SerfOptions } from './options.js';
import type { SerfReport } from './output.js';

type QueueOptions = Pick<
  SerfOptions,
  'swim' | 'queueDepthWarning' | 'maxQueueDepth' | 'minQueueDepth'
>;

/**
 * The factor by which a queue may exceed its depth limit between two checks, to leave room for a
 * short burst. Serf doesn't limit the queue between checks.
 */
const burstFactor = 8;

/**
 * The framing for a packet with one Serf message: the compound header (2), the part length (2) and
 * memberlist's type byte (protocol/membership §14, §16).
 */
const framingBytes = 5;

/**
 * The length to which a queue is pruned, with `memberCount` members of any status (protocol/serf
 * §20.2).
 */
export function queueDepthLimit(
  options: Pick<SerfOptions, 'maxQueueDepth' | 'minQueueDepth'>,
  memberCount: number,
): number {
  if (options.minQueueDepth <= 0) return options.maxQueueDepth;
  return Math.max(options.minQueueDepth, 2 * memberCount);
}

/** Overhead per message in a packet: the part length (2) and memberlist's type byte. */
const messageOverheadBytes = 3;

/** Decides whether to take all of a queue's messages, only retransmissions, or none. */
export type Share = (queue: BroadcastQueue) => 'all' | 'repeats' | 'none';

/**
 * The three queues of the Serf layer, which share the free space of each packet (protocol/serf §9).
 */
export class BroadcastQueues {
  readonly #options: QueueOptions;
  readonly intents: BroadcastQueue;
  readonly queries: BroadcastQueue;
  readonly events: BroadcastQueue;
  #packetOverheadBytes: number;

  constructor(options: QueueOptions) {
    this.#options = options;
    const { retransmitMult } = options.swim;
    const limit = burstFactor * Math.max(options.minQueueDepth, options.maxQueueDepth);
    this.#packetOverheadBytes = options.swim.packetOverheadBytes;
    const maxMessageBytes = this.#roomBytes;
    this.intents = new BroadcastQueue({ retransmitMult, limit, maxMessageBytes });
    this.queries = new BroadcastQueue({ retransmitMult, limit, maxMessageBytes });
    this.events = new BroadcastQueue({ retransmitMult, limit, maxMessageBytes });
  }

  /**
   * Updates the overhead after encryption or the label has changed. Messages that no longer fit are
   * dropped.
   */
  setPacketOverhead(bytes: number): void {
    this.#packetOverheadBytes = bytes;
    for (const [, queue] of this.#named()) queue.setMaxMessageBytes(this.#roomBytes);
  }

  /**
   * Collects the messages for one packet, in the order intents, queries, events. This counts as one
   * transmission of each.
   */
  collect(memberCount: number, share: Share, limitBytes = this.#packetBytes): Uint8Array[] {
    const taken: Uint8Array[] = [];
    let freeBytes = limitBytes;
    for (const queue of [this.intents, this.queries, this.events]) {
      const what = queue.length === 0 ? 'none' : share(queue);
      if (what === 'none') continue;
      const isRepeat = what === 'repeats';
      for (const message of queue.collect(messageOverheadBytes, freeBytes, memberCount, isRepeat)) {
        taken.push(message);
        freeBytes -= message.length + messageOverheadBytes;
      }
    }
    return taken;
  }

  /** Like `collect`, but takes from each queue one message that is too large to share a packet. */
  collectOversized(memberCount: number, share: Share): Uint8Array[] {
    return [this.intents, this.queries, this.events].flatMap((queue) => {
      const what = queue.length === 0 ? 'none' : share(queue);
      if (what === 'none') return [];
      const isRepeat = what === 'repeats';
      return queue.collectOversized(messageOverheadBytes, this.#packetBytes, memberCount, isRepeat);
    });
  }

  /** Whether any of the queues has more unsent messages than fit in one packet. */
  hasFullPacket(queues: readonly BroadcastQueue[]): boolean {
    return queues.some((queue) => queue.hasUnsentBeyond(this.#packetBytes, messageOverheadBytes));
  }

  /** Whether a packet with only this message crosses every network without being fragmented. */
  isUnfragmented(message: Uint8Array): boolean {
    return message.length + messageOverheadBytes <= this.#packetBytes;
  }

  /** Splits messages into packets, preserving their order. An oversized one gets its own. */
  pack<T extends Pick<Broadcast, 'message'>>(messages: readonly T[]): T[][] {
    const packets: T[][] = [];
    let freeBytes = 0;
    for (const broadcast of messages) {
      freeBytes -= broadcast.message.length + messageOverheadBytes;
      if (freeBytes >= 0) packets.at(-1)?.push(broadcast);
      else {
        packets.push([broadcast]);
        freeBytes = this.#packetBytes - broadcast.message.length - messageOverheadBytes;
      }
    }
    return packets;
  }

  /** Prunes queues that are too long, and returns the warnings. */
  check(memberCount: number): SerfReport[] {
    const limit = queueDepthLimit(this.#options, memberCount);
    const reports: SerfReport[] = [];
    for (const [name, queue] of this.#named()) {
      const depth = queue.length;
      queue.prune(limit);
      const dropped = depth - queue.length;
      if (depth < this.#options.queueDepthWarning && dropped === 0) continue;
      reports.push({ type: 'report', code: 'queueDepth', queue: name, depth, dropped });
    }
    return reports;
  }

  /** The size of the largest message that fits in a gossip packet. */
  get #roomBytes(): number {
    return this.#options.swim.packetBudgetBytes - this.#packetOverheadBytes - framingBytes;
  }

  /** The space available for messages that share a packet, including their overhead. */
  get #packetBytes(): number {
    return unfragmentedBytes - this.#packetOverheadBytes - framingBytes + messageOverheadBytes;
  }

  #named(): [name: 'Intent' | 'Event' | 'Query', queue: BroadcastQueue][] {
    return [
      ['Intent', this.intents],
      ['Event', this.events],
      ['Query', this.queries],
    ];
  }
}
