import { type Report, reportLimits } from './report.js';

/**
 * Number of finished events that a candidate remembers. It covers those that gossip, a replay or a
 * standby that is behind may still bring.
 */
const defaultLimit = 20_000;

interface Entry {
  readonly key: string;
  /** The instance that told this one. */
  readonly source: string | undefined;
}

/** The latest events that are known to be finished, in the order in which that became known. */
export class FinishedLog {
  readonly #limit: number;
  readonly #keys = new Set<string>();
  readonly #entries: Entry[] = [];
  /** Number of entries that were forgotten. */
  #start = 0;

  constructor(limit = defaultLimit) {
    this.#limit = limit;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  add(key: string, source?: string): void {
    if (this.#keys.has(key)) return;
    this.#keys.add(key);
    this.#entries.push({ key, source });
    // Removing entries from the start of a long array is slow, so it is done in bulk.
    if (this.#entries.length < this.#limit * 1.1) return;
    const forgotten = this.#entries.splice(0, this.#entries.length - this.#limit);
    for (const entry of forgotten) this.#keys.delete(entry.key);
    this.#start += forgotten.length;
  }

  /** Returns the next part of the log for a reader that has its first `from` entries. */
  page(from: number, reader: string | undefined): Report['finished'] {
    const keys: string[] = [];
    let index = Math.min(Math.max(0, from - this.#start), this.#entries.length);
    for (; index < this.#entries.length && keys.length < reportLimits.finished; index += 1) {
      const { key, source } = this.#entries[index] as Entry;
      if (source === undefined || source !== reader) keys.push(key);
    }
    return { from, to: this.#start + index, keys, hasMore: index < this.#entries.length };
  }
}
