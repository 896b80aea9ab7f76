/**
 * A map whose copies share memory and only store their own changes. This lets thousands of nodes in
 * one process hold the same member list.
 */
export class CopyOnWriteMap<K, V extends object> {
  /** Never mutated, because it is shared with copies. */
  #shared: ReadonlyMap<K, V> = new Map();
  /** The differences from `#shared`. `undefined` marks a deleted entry. */
  #own = new Map<K, V | undefined>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: K): V | undefined {
    const own = this.#own.get(key);
    if (own !== undefined || this.#shared.size === 0 || this.#own.has(key)) return own;
    return this.#shared.get(key);
  }

  set(key: K, value: V): void {
    if (this.get(key) === undefined) this.#size += 1;
    this.#own.set(key, value);
  }

  delete(key: K): void {
    if (this.get(key) === undefined) return;
    this.#size -= 1;
    if (this.#shared.has(key)) this.#own.set(key, undefined);
    else this.#own.delete(key);
  }

  values(): IterableIterator<V> {
    // If there are no shared entries, `#own` contains no deletion markers and can be iterated
    // directly.
    if (this.#shared.size === 0) return this.#own.values() as IterableIterator<V>;
    return this.#merged();
  }

  *#merged(): Generator<V, void, void> {
    for (const [key, value] of this.#shared) {
      const own = this.#own.has(key) ? this.#own.get(key) : value;
      if (own !== undefined) yield own;
    }
    for (const [key, value] of this.#own)
      if (value !== undefined && !this.#shared.has(key)) yield value;
  }

  copy(): CopyOnWriteMap<K, V> {
    if (this.#own.size > 0) {
      const merged = new Map(this.#shared);
      for (const [key, value] of this.#own) {
        if (value === undefined) merged.delete(key);
        else merged.set(key, value);
      }
      this.#shared = merged;
      this.#own = new Map();
    }
    const copy = new CopyOnWriteMap<K, V>();
    copy.#shared = this.#shared;
    copy.#size = this.#size;
    return copy;
  }
}
