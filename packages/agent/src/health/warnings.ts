import { reasonLimit, serviceLimit, type Warning } from './protocol.js';
import type { WatcherHost } from './watcher.js';

/**
 * Distinguishes a check's warning from the plugin's own, because both may use the service's name.
 */
type Source = 'check' | 'plugin';

type WarningsHost = Pick<WatcherHost, 'log' | 'gauge'>;

interface Entry {
  readonly name: string;
  readonly message: string;
  readonly sinceMs: number;
}

/** The warnings of one plugin, or of the agent. It logs them, and sets their metrics. */
export class Warnings {
  readonly #host: WarningsHost;
  /** By source and name. */
  readonly #entries = new Map<string, Entry>();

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
      this.#host.log.info(`this warning no longer applies: ${before?.message} [${name}]`);
    } else {
      // Check warnings are already bounded by the number of services.
      if (source === 'plugin' && before === undefined && this.#entries.size >= serviceLimit)
        throw new RangeError(`a plugin can have at most ${serviceLimit} warnings`);
      this.#entries.set(key, { name, message, sinceMs: before?.sinceMs ?? performance.now() });
      if (before === undefined) this.#host.log.warn(`warning: ${message} [${name}]`);
    }
    this.#host.gauge('warning', this.#names().includes(name) ? 1 : undefined, { name });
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
  }

  #names(): string[] {
    return [...new Set([...this.#entries.values()].map(({ name }) => name))];
  }
}
