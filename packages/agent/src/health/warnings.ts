import { after, byCodePoint, type Timer } from '@tserf/core/internal';
import { warnTag } from '../node/tags/warn-tag.js';
import { reasonOf } from '../system/reason-of.js';
import { reasonLimit, serviceLimit, type Warning } from './protocol.js';
import type { WatcherHost } from './watcher.js';

/**
 * Distinguishes a check's warning from the plugin's own, because both may use the service's name.
 */
type Source = 'check' | 'plugin';

type WarningsHost = Pick<WatcherHost, 'log' | 'gauge' | 'setTag'>;

interface Entry {
  readonly name: string;
  readonly message: string;
  readonly sinceMs: number;
}

/**
 * After the tag changes, names stay in it for at least this long. This limits the gossip that a
 * flapping warning causes.
 */
const tagPauseMs = 10_000;

/**
 * Maximum length of the `warn` tag. A node's tags are limited to 512 bytes in total, and `down` and
 * `drain` take priority. Names that don't fit appear only in `warningsQuery`.
 */
const tagLimitCharacters = 100;

/** One plugin's warnings, which are published in the log, the metrics and the `warn` tag. */
export class Warnings {
  readonly #host: WarningsHost;
  /** By source and name. */
  readonly #entries = new Map<string, Entry>();
  /** The names in the tag. */
  #tagged: readonly string[] = [];
  #pause: Timer | undefined;
  #isUpdateQueued = false;

  constructor(host: WarningsHost) {
    this.#host = host;
  }

  /** Raises or updates a warning. Without a message, resolves it. */
  set(source: Source, name: string, message: string | undefined): void {
    const key = `${source} ${name}`;
    const before = this.#entries.get(key);
    if (message === before?.message) return;
    if (message === undefined) {
      this.#entries.delete(key);
      this.#host.log.info(`the warning about ${name} has been resolved`);
    } else {
      // Check warnings are already bounded by the number of services.
      if (source === 'plugin' && before === undefined && this.#entries.size >= serviceLimit)
        throw new RangeError(`a plugin can have at most ${serviceLimit} warnings`);
      this.#entries.set(key, { name, message, sinceMs: before?.sinceMs ?? performance.now() });
      if (before === undefined) this.#host.log.warn(`warning about ${name}: ${message}`);
    }
    this.#host.gauge('warning', this.#names().includes(name) ? 1 : undefined, { name });
    this.#queueUpdate();
  }

  list(): Warning[] {
    return [...this.#entries.values()].map(({ name, message, sinceMs }) => ({
      name,
      message: message.slice(0, reasonLimit),
      forMs: Math.round(performance.now() - sinceMs),
    }));
  }

  /** Drops all warnings without logging them as resolved. */
  clear(): void {
    for (const name of this.#names()) this.#host.gauge('warning', undefined, { name });
    this.#entries.clear();
    this.#pause?.cancel();
    this.#pause = undefined;
    this.#sendTag([]);
  }

  #names(): string[] {
    return [...new Set([...this.#entries.values()].map(({ name }) => name))];
  }

  /** Batches warnings that are set in the same tick into one tag update. */
  #queueUpdate(): void {
    if (this.#isUpdateQueued) return;
    this.#isUpdateQueued = true;
    queueMicrotask(() => {
      this.#isUpdateQueued = false;
      this.#updateTag();
    });
  }

  #updateTag(): void {
    const current = this.#names();
    // Names already in the tag take priority, because evicting a name would make its warning look
    // resolved.
    const names = this.#tagged.filter(
      (name) => this.#pause !== undefined || current.includes(name),
    );
    for (const name of current)
      if (!names.includes(name) && [...names, name].join(',').length <= tagLimitCharacters)
        names.push(name);
    if (!this.#sendTag(names.sort(byCodePoint))) return;
    this.#pause ??= after(tagPauseMs, () => {
      this.#pause = undefined;
      this.#updateTag();
    });
  }

  /** Returns whether the tag has changed. */
  #sendTag(names: readonly string[]): boolean {
    const tag = names.join(',');
    if (tag === this.#tagged.join(',')) return false;
    this.#tagged = names;
    this.#host.setTag(warnTag, tag || undefined).catch((error) => {
      this.#host.log.error(`cannot set the tag ${warnTag}=${tag}: ${reasonOf(error)}`);
    });
    return true;
  }
}
