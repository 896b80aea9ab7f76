import type { LogLevel } from '@tserf/core';
import { isAtLeast, type LogRecord } from './log-record.js';

const recent = { lines: 100, characters: 500 };

/** Matches Serf's buffer size. */
const capacity = 512;

export interface Following {
  /** The buffered records at or above the follower's level, oldest first. */
  readonly replay: readonly LogRecord[];
  /** Idempotent. */
  stop(): void;
}

interface Follower {
  readonly minimum: LogLevel;
  readonly listener: (record: LogRecord) => void;
}

/**
 * Keeps the last 512 log records for monitors that connect later (protocol/agent §12.4), regardless
 * of the console's log level.
 */
export class LogRing {
  readonly #records: LogRecord[] = [];
  readonly #followers = new Set<Follower>();

  add(record: LogRecord): void {
    this.#records.push(record);
    if (this.#records.length > capacity) this.#records.shift();
    for (const { minimum, listener } of this.#followers) {
      if (isAtLeast(record.level, minimum)) listener(record);
    }
  }

  /**
   * Returns the buffered records and calls `listener` for each new one, without gaps or duplicates.
   * The listener must not block or write to the log.
   */
  follow(minimum: LogLevel, listener: (record: LogRecord) => void): Following {
    const follower = { minimum, listener };
    this.#followers.add(follower);
    return {
      replay: this.#records.filter(({ level }) => isAtLeast(level, minimum)),
      stop: () => void this.#followers.delete(follower),
    };
  }

  /**
   * Returns the most recent lines at INFO level and above, truncated. Lower levels are excluded
   * because they contain payloads and script output.
   */
  recentLines(): string[] {
    const records = this.#records.filter(({ level }) => isAtLeast(level, 'INFO'));
    return records.slice(-recent.lines).map(({ line }) => line.slice(0, recent.characters));
  }
}
