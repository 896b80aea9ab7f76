/**
 * The result of adding an item: it is new, older than the window, already known, or does not fit.
 */
export type WindowVerdict = 'new' | 'old' | 'known' | 'full';

export interface WindowRules<Item> {
  /** Maximum number of Lamport times in the window. */
  readonly slots: number;
  /** Limit for the items of one Lamport time, in the unit of `weigh`. */
  readonly slotWeightLimit: number;
  /** Limit for all items combined. Beyond it, the items with the oldest times are dropped. */
  readonly weightLimit: number;
  weigh(item: Item): number;
  /** Identifies an item among those with the same Lamport time. */
  keyOf(item: Item): string | number;
  /** Whether two items have the same key, without building it. */
  isSame(one: Item, other: Item): boolean;
}

/** The items of one Lamport time. */
export interface WindowSlot<Item> {
  readonly ltime: number;
  readonly items: readonly Item[];
  /** When the latest item was added. */
  readonly addedMs: number;
}

interface Slot<Item> extends WindowSlot<Item> {
  readonly items: Item[];
  addedMs: number;
  /**
   * An index for fast deduplication, because an attacker can send many items with the same time. It
   * is only created for the second item.
   */
  keys: Set<string | number> | undefined;
  weight: number;
}

/** Deduplicates items within a sliding window of Lamport times (protocol/serf §13.2, §14.4). */
export class LamportWindow<Item> {
  readonly #rules: WindowRules<Item>;
  readonly #slots = new Map<number, Slot<Item>>();
  #weight = 0;
  #start = 0;

  constructor(rules: WindowRules<Item>) {
    this.#rules = rules;
  }

  /** The earliest time in the window. Earlier items can't be recognized, so they aren't accepted. */
  get start(): number {
    return this.#start;
  }

  /**
   * Adds an item. `clockTime` is the clock's time after witnessing `ltime`, so it is always greater
   * than `ltime`.
   */
  add(ltime: number, item: Item, clockTime: number, nowMs: number): WindowVerdict {
    const { slots, slotWeightLimit, keyOf } = this.#rules;
    this.forgetBefore(clockTime - slots);
    if (ltime < this.#start) return 'old';
    const slot = this.#slots.get(ltime);
    if (slot !== undefined && this.#has(slot, item)) return 'known';
    const weight = this.#rules.weigh(item);
    if ((slot?.weight ?? 0) + weight > slotWeightLimit || !this.#makeRoom(weight, ltime))
      return 'full';
    this.#weight += weight;
    if (slot === undefined) {
      this.#slots.set(ltime, { ltime, items: [item], addedMs: nowMs, keys: undefined, weight });
      return 'new';
    }
    slot.keys ??= new Set(slot.items.map(keyOf));
    slot.keys.add(keyOf(item));
    slot.items.push(item);
    slot.addedMs = nowMs;
    slot.weight += weight;
    return 'new';
  }

  /** Moves the start of the window forward. */
  forgetBefore(ltime: number): void {
    if (ltime - this.#start > this.#slots.size) {
      for (const time of this.#slots.keys()) if (time < ltime) this.#drop(time);
    } else for (let time = this.#start; time < ltime; time += 1) this.#drop(time);
    this.#start = Math.max(this.#start, ltime);
  }

  /** The slots in use, oldest Lamport time first. */
  filled(): WindowSlot<Item>[] {
    return [...this.#slots.values()].sort((a, b) => a.ltime - b.ltime);
  }

  #has({ keys, items }: Slot<Item>, item: Item): boolean {
    const { keyOf, isSame } = this.#rules;
    return keys?.has(keyOf(item)) ?? items.some((other) => isSame(item, other));
  }

  /**
   * Evicts the oldest times before `ltime` until `weight` fits, so that a flood of old items can't
   * crowd out new ones. Returns false if that isn't enough.
   */
  #makeRoom(weight: number, ltime: number): boolean {
    while (this.#weight + weight > this.#rules.weightLimit) {
      let oldest = this.#start;
      while (oldest < ltime && !this.#slots.has(oldest)) oldest += 1;
      if (oldest === ltime) return false;
      this.forgetBefore(oldest + 1);
    }
    return true;
  }

  #drop(ltime: number): void {
    this.#weight -= this.#slots.get(ltime)?.weight ?? 0;
    this.#slots.delete(ltime);
  }
}
