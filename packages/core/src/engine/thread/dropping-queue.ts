export interface QueueLimits {
  readonly items: number;
  readonly bytes: number;
}

/** Consumed items are removed in bulk, because `shift` is slow on a long array. */
const compactAt = 1_024;

/** A bounded queue. On overflow, the oldest items are dropped and counted. */
export class DroppingQueue<T> {
  readonly #limits: QueueLimits;
  readonly #weigh: (item: T) => number;
  #items: T[] = [];
  #start = 0;
  #bytes = 0;
  #dropped = 0;

  /**
   * `weigh` returns the size of an item in bytes, and must always return the same size for the same
   * item.
   */
  constructor(limits: QueueLimits, weigh: (item: T) => number) {
    this.#limits = limits;
    this.#weigh = weigh;
  }

  get size(): number {
    return this.#items.length - this.#start;
  }

  get dropped(): number {
    return this.#dropped;
  }

  /** Whether adding an item would drop none. */
  hasRoomFor(item: T): boolean {
    return this.size < this.#limits.items && this.#bytes + this.#weigh(item) <= this.#limits.bytes;
  }

  add(item: T): void {
    this.#items.push(item);
    this.#bytes += this.#weigh(item);
    while (this.size > this.#limits.items || this.#bytes > this.#limits.bytes) {
      this.shift();
      this.#dropped += 1;
    }
  }

  /** Removes and returns the oldest item. */
  shift(): T | undefined {
    if (this.size === 0) return undefined;
    const item = this.#items[this.#start] as T; // the index is in range
    this.#start += 1;
    this.#bytes -= this.#weigh(item);
    if (this.#start >= compactAt && this.#start * 2 >= this.#items.length) this.#compact();
    return item;
  }

  /** Removes and returns all items, oldest first. */
  take(): readonly T[] {
    this.#compact();
    const taken = this.#items;
    this.#items = [];
    this.#bytes = 0;
    return taken;
  }

  #compact(): void {
    if (this.#start > 0) this.#items = this.#items.slice(this.#start);
    this.#start = 0;
  }
}
