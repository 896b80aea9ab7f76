/**
 * The result of adding an item: it is new, older than the window, already known, or does not fit.
 */
export type RingVerdict = 'new' | 'old' | 'known' | 'full';

export interface RingRules<Item> {
  readonly slots: number;
  /** Limit for the items of one Lamport time, in the unit of `weigh`. */
  readonly slotWeightLimit: number;
  /** Limit for all items combined. Beyond it, the items with the oldest times are dropped. */
  readonly weightLimit: number;
  weigh(item: Item): number;
  /** Identifies an item among those with the same Lamport time. */
  keyOf(item: Item): string | number;
}

/** The items of one Lamport time. */
export interface RingSlot<Item> {
  readonly ltime: number;
  readonly items: readonly Item[];
}

interface Slot<Item> {
  readonly ltime: number;
  readonly items: Item[];
  /**
   * An index for fast deduplication, because an attacker can send many items with the same time. It
   * is only created for the second item.
   */
  keys: Set<string | number> | undefined;
  weight: number;
}

/**
 * Deduplicates items within a sliding window of Lamport times (protocol/serf §13.2, §14.4). Each
 * time in the window maps to its own slot, and a slot that holds a different time is stale.
 */
export class LamportRing<Item> {
  readonly #rules: RingRules<Item>;
  readonly #slots: (Slot<Item> | undefined)[];
  #weight = 0;
  /**
   * Times below this were evicted before they left the window, so their items must not be accepted
   * again.
   */
  #floor = 0;

  constructor(rules: RingRules<Item>) {
    this.#rules = rules;
    this.#slots = new Array<Slot<Item> | undefined>(rules.slots).fill(undefined);
  }

  /**
   * Adds an item. `clockTime` is the clock's time after witnessing `ltime`, so it is always greater
   * than `ltime`.
   */
  add(ltime: number, item: Item, clockTime: number): RingVerdict {
    const { slots, slotWeightLimit } = this.#rules;
    if (ltime < this.#floor || (clockTime > slots && ltime < clockTime - slots)) return 'old';
    const slot = this.#slotOf(ltime);
    if (slot.items.length > 0) slot.keys ??= new Set(slot.items.map(this.#rules.keyOf));
    const key = slot.keys && this.#rules.keyOf(item);
    if (key !== undefined && slot.keys?.has(key)) return 'known';
    const weight = this.#rules.weigh(item);
    if (slot.weight + weight > slotWeightLimit || !this.#makeRoom(weight, ltime)) return 'full';
    slot.items.push(item);
    if (key !== undefined) slot.keys?.add(key);
    slot.weight += weight;
    this.#weight += weight;
    this.#slots[ltime % slots] = slot;
    return 'new';
  }

  /** Returns the slot for a Lamport time, evicting any stale time in its place. */
  #slotOf(ltime: number): Slot<Item> {
    const held = this.#slots[ltime % this.#rules.slots];
    if (held?.ltime === ltime) return held;
    if (held !== undefined) this.#drop(held);
    return { ltime, items: [], keys: undefined, weight: 0 };
  }

  /**
   * Evicts the oldest times before `ltime` until `weight` fits, so that a flood of old items can't
   * crowd out new ones. Returns false if that isn't enough.
   */
  #makeRoom(weight: number, ltime: number): boolean {
    if (this.#weight + weight <= this.#rules.weightLimit) return true;
    for (const slot of this.#byAge()) {
      if (slot.ltime >= ltime) return false;
      this.#drop(slot);
      this.#floor = slot.ltime + 1;
      if (this.#weight + weight <= this.#rules.weightLimit) return true;
    }
    return false;
  }

  #drop({ ltime, weight }: Slot<Item>): void {
    this.#slots[ltime % this.#rules.slots] = undefined;
    this.#weight -= weight;
  }

  /** The slots in use, oldest Lamport time first. */
  filled(): RingSlot<Item>[] {
    return this.#byAge();
  }

  #byAge(): Slot<Item>[] {
    return this.#slots.filter((slot) => slot !== undefined).sort((a, b) => a.ltime - b.ltime);
  }
}
