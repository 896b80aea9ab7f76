import { retransmitLimit } from './scaling.js';

/** Part lengths in a compound message are 16-bit values (protocol/wire §5). */
const maxPartBytes = 65_535;

export interface BroadcastQueueOptions {
  readonly retransmitMult: number;
  /** Maximum number of messages. On overflow, the most-transmitted ones are dropped and counted. */
  readonly limit: number;
  /** The largest message that fits in a packet. Default: the largest possible compound part. */
  readonly maxMessageBytes?: number;
}

export interface BroadcastOptions {
  /** A later message with the same name replaces this one. Unnamed messages are never replaced. */
  readonly name?: string | undefined;
  /** A token that `takeFinished` returns once the message has left the queue. */
  readonly token?: number | undefined;
}

/** Why a message with a token left the queue. None of the outcomes guarantees delivery. */
export interface FinishedBroadcast {
  readonly token: number;
  readonly outcome: 'sent' | 'replaced' | 'pruned';
}

/** A message in the queue. */
export interface Broadcast {
  readonly message: Uint8Array;
  readonly transmits: number;
}

interface Item extends Broadcast {
  readonly name: string | undefined;
  readonly token: number | undefined;
  readonly id: number;
  transmits: number;
}

const noMessages: Uint8Array[] = Object.freeze([] as Uint8Array[]) as Uint8Array[];
const nothingFinished: readonly FinishedBroadcast[] = Object.freeze([]);

/**
 * The messages being gossiped, each of which is sent a limited number of times (protocol/membership
 * §15). The least-transmitted messages go first. Ties go to the longest, which fills packets well,
 * and then to the newest.
 */
export class BroadcastQueue {
  readonly #retransmitMult: number;
  readonly #limit: number;
  #maxMessageBytes: number;
  /**
   * Indexed by transmission count. Each tier is sorted by length and then by age, so that the next
   * message to send is last.
   */
  readonly #tiers: Item[][] = [];
  readonly #named = new Map<string, Item>();
  #finished: FinishedBroadcast[] = [];
  #length = 0;
  #lastId = 0;
  #dropped = 0;
  #refused = 0;

  constructor(options: BroadcastQueueOptions) {
    this.#retransmitMult = options.retransmitMult;
    this.#limit = options.limit;
    this.#maxMessageBytes = Math.min(options.maxMessageBytes ?? maxPartBytes, maxPartBytes);
  }

  /** The number of queued messages. */
  get length(): number {
    return this.#length;
  }

  /** Number of messages dropped before reaching their retransmit limit. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Number of messages rejected because they were empty or too large for a packet. */
  get refused(): number {
    return this.#refused;
  }

  /**
   * Queues a message, which must not be modified afterward. Returns false if it can't fit in any
   * packet, in which case `takeFinished` never reports its token.
   */
  add(message: Uint8Array, options: BroadcastOptions = {}): boolean {
    const { name, token } = options;
    if (message.length === 0 || message.length > this.#maxMessageBytes) {
      this.#refused += 1;
      return false;
    }
    if (name !== undefined) this.#replace(name);

    this.#lastId += 1;
    const item: Item = { message, name, token, id: this.#lastId, transmits: 0 };
    this.#insert(item);
    if (name !== undefined) this.#named.set(name, item);
    // Prune in bulk, because removing items from the start of a long tier is slow.
    if (this.#length > this.#limit) this.prune(this.#limit - (this.#limit >>> 4));
    return true;
  }

  /** Number of messages that were ever queued. */
  get addedCount(): number {
    return this.#lastId;
  }

  /** The messages that were never sent, oldest first. */
  unsent(): Broadcast[] {
    return (this.#tiers[0] ?? []).toSorted((one, other) => one.id - other.id);
  }

  get unsentCount(): number {
    return this.#tiers[0]?.length ?? 0;
  }

  /** Whether the unsent messages need more than `limitBytes`, counting `overheadBytes` for each. */
  hasUnsentBeyond(limitBytes: number, overheadBytes: number): boolean {
    let leftBytes = limitBytes;
    return (this.#tiers[0] ?? []).some(({ message }) => {
      leftBytes -= message.length + overheadBytes;
      return leftBytes < 0;
    });
  }

  /**
   * Records additional transmissions of a message. Does nothing if it has already left the queue.
   */
  sent(broadcast: Broadcast, times: number, memberCount: number): void {
    const item = broadcast as Item;
    const tier = this.#tiers[item.transmits] ?? [];
    const index = positionOf(tier, item);
    if (tier[index] !== item) return;
    this.#removeAt(tier, index, item);
    if (item.transmits + times >= retransmitLimit(this.#retransmitMult, memberCount))
      this.#finish(item, 'sent');
    else this.#putBack(item, times);
    this.#trimTiers();
  }

  /**
   * Collects the messages that fit in `limitBytes`, counting `overheadBytes` for each. This counts
   * as one transmission of each message. With `isRepeat`, unsent messages are skipped.
   */
  collect(
    overheadBytes: number,
    limitBytes: number,
    memberCount: number,
    isRepeat = false,
  ): Uint8Array[] {
    if (this.#length === 0) return noMessages;

    const transmitLimit = retransmitLimit(this.#retransmitMult, memberCount);
    const taken: Uint8Array[] = [];
    const again: Item[] = [];
    let freeBytes = limitBytes - overheadBytes;

    for (const [transmits, tier] of this.#tiers.entries()) {
      if (isRepeat && transmits === 0) continue;
      while (freeBytes > 0) {
        const index = countUpToLength(tier, freeBytes) - 1;
        const item = tier[index];
        if (item === undefined) break;
        this.#removeAt(tier, index, item);
        taken.push(item.message);
        freeBytes -= overheadBytes + item.message.length;
        if (item.transmits + 1 >= transmitLimit) this.#finish(item, 'sent');
        else again.push(item);
      }
    }

    for (const item of again) this.#putBack(item, 1);
    this.#trimTiers();
    return taken.length === 0 ? noMessages : taken;
  }

  /**
   * Takes the next message that `collect` never would, because it exceeds `limitBytes` on its own.
   * This counts as one transmission. The result has one message or none.
   */
  collectOversized(
    overheadBytes: number,
    limitBytes: number,
    memberCount: number,
    isRepeat = false,
  ): Uint8Array[] {
    for (const [transmits, tier] of this.#tiers.entries()) {
      if (isRepeat && transmits === 0) continue;
      const longest = tier.at(-1);
      if (longest === undefined || longest.message.length + overheadBytes <= limitBytes) continue;
      this.sent(longest, 1, memberCount);
      return [longest.message];
    }
    return noMessages;
  }

  /** Drops the lowest-priority messages until `max` remain. Returns how many were dropped. */
  prune(max: number): number {
    const excess = Math.max(0, this.#length - Math.max(0, max));
    let left = excess;
    for (let times = this.#tiers.length - 1; left > 0 && times >= 0; times -= 1) {
      for (const item of this.#tiers[times]?.splice(0, left) ?? []) {
        this.#forget(item);
        this.#finish(item, 'pruned');
        left -= 1;
      }
    }
    this.#dropped += excess;
    this.#trimTiers();
    return excess;
  }

  /** Finishes the messages that have been sent, unless they are among the latest `count`. */
  repeatOnlyLatest(count: number): void {
    if (this.#length <= count) return;
    const isStale = ({ id }: Item) => id <= this.#lastId - count;
    for (const [transmits, tier] of this.#tiers.entries()) {
      if (transmits === 0) continue;
      for (const item of tier.filter(isStale)) {
        this.#forget(item);
        this.#finish(item, 'sent');
      }
      this.#tiers[transmits] = tier.filter((item) => !isStale(item));
    }
    this.#trimTiers();
  }

  /** Changes the size limit and drops the messages that no longer fit. */
  setMaxMessageBytes(maxBytes: number): void {
    this.#maxMessageBytes = Math.min(maxBytes, maxPartBytes);
    for (const tier of this.#tiers) {
      const tooLong = tier.splice(countUpToLength(tier, this.#maxMessageBytes));
      for (const item of tooLong) {
        this.#forget(item);
        this.#finish(item, 'pruned');
      }
      this.#dropped += tooLong.length;
    }
    this.#trimTiers();
  }

  /** The messages with a token that have left the queue since the last call. */
  takeFinished(): readonly FinishedBroadcast[] {
    if (this.#finished.length === 0) return nothingFinished;
    const finished = this.#finished;
    this.#finished = [];
    return finished;
  }

  #replace(name: string): void {
    const item = this.#named.get(name);
    if (item === undefined) return;
    const tier = this.#tiers[item.transmits] ?? [];
    this.#removeAt(tier, positionOf(tier, item), item);
    this.#finish(item, 'replaced');
  }

  #insert(item: Item): void {
    while (this.#tiers.length <= item.transmits) this.#tiers.push([]);
    const tier = this.#tiers[item.transmits] ?? [];
    const index = positionOf(tier, item);
    if (index === tier.length) tier.push(item);
    else tier.splice(index, 0, item);
    this.#length += 1;
  }

  #putBack(item: Item, transmits: number): void {
    item.transmits += transmits;
    this.#insert(item);
    if (item.name !== undefined) this.#named.set(item.name, item);
  }

  #removeAt(tier: Item[], index: number, item: Item): void {
    if (index === tier.length - 1) tier.pop();
    else tier.splice(index, 1);
    this.#forget(item);
  }

  #forget(item: Item): void {
    this.#length -= 1;
    if (item.name !== undefined) this.#named.delete(item.name);
  }

  #finish(item: Item, outcome: FinishedBroadcast['outcome']): void {
    if (item.token !== undefined) this.#finished.push({ token: item.token, outcome });
  }

  #trimTiers(): void {
    while (this.#tiers.at(-1)?.length === 0) this.#tiers.pop();
  }
}

/** Counts the items at the start of the tier that are at most `bytes` long. */
function countUpToLength(tier: readonly Item[], bytes: number): number {
  return partitionPoint(tier, (item) => item.message.length <= bytes);
}

/** Returns the index of an item in its tier, or its insertion point. */
function positionOf(tier: readonly Item[], wanted: Item): number {
  const length = wanted.message.length;
  return partitionPoint(
    tier,
    (item) =>
      item.message.length < length || (item.message.length === length && item.id < wanted.id),
  );
}

/** Finds the first index at which `isBefore` is false, by binary search. */
function partitionPoint(tier: readonly Item[], isBefore: (item: Item) => boolean): number {
  const last = tier.at(-1);
  if (last === undefined || isBefore(last)) return tier.length;
  let low = 0;
  let high = tier.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(tier[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}
