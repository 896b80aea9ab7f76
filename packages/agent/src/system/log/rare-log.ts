import type { Log } from './log-record.js';

/** Minimum interval between identical messages. */
const intervalMs = 60_000;
/**
 * Maximum number of distinct messages to track. In practice there are only a few, because messages
 * consist of fixed text and system errors.
 */
const textLimit = 64;

/** Rate-limits recurring log messages to once a minute each. */
export class RareLog {
  readonly #log: Log;
  readonly #writtenAtMs = new Map<string, number>();

  constructor(log: Log) {
    this.#log = log;
  }

  write(...[level, text]: Parameters<Log>): void {
    const nowMs = performance.now();
    const writtenMs = this.#writtenAtMs.get(text);
    if (writtenMs !== undefined && nowMs - writtenMs < intervalMs) return;
    if (this.#writtenAtMs.size >= textLimit) this.#writtenAtMs.clear();
    this.#writtenAtMs.set(text, nowMs);
    this.#log(level, text);
  }
}

/** Returns a log that writes at most `limit` lines per minute, followed by `notice`. */
export function limitedLog(log: Log, limit: number, notice: string): Log {
  let endMs = 0;
  let count = 0;
  return (level, text) => {
    if (performance.now() >= endMs) {
      endMs = performance.now() + intervalMs;
      count = 0;
    }
    if (count < limit) log(level, text);
    else if (count === limit) log('WARN', notice);
    count++;
  };
}
