import type { Log } from './log-record.js';

/** The same text is written at most once in this time. */
const intervalMs = 60_000;
/** How many texts are remembered. There are a few in practice: they consist of fixed words and system errors. */
const textLimit = 64;

/** Logs problems that happen again and again: each at most once a minute. */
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

/** A log that writes at most `limit` lines in a minute, and then `notice`. */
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
