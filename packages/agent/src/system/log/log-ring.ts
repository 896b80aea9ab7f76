import type { LogLevel } from '@tserf/core';
import { isAtLeast, type LogRecord } from './log-record.js';

const recent = { lines: 100, characters: 500 };

/** As many as Serf keeps. */
const capacity = 512;

export interface Following {
  /** The records kept so far that have at least the follower's level, oldest first. */
  readonly replay: readonly LogRecord[];
  /** Safe to call twice. */
  stop(): void;
}

interface Follower {
  readonly minimum: LogLevel;
  readonly listener: (record: LogRecord) => void;
}

/**
 * Keeps the last 512 log records of every level, for monitors that connect later (protocol/agent §12.4). The log level
 * of the console does not matter here.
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
   * Returns the records kept so far and calls `listener` for each new one, so a follower misses none and gets none twice.
   * A listener must return at once, and must not write to the log.
   */
  follow(minimum: LogLevel, listener: (record: LogRecord) => void): Following {
    const follower = { minimum, listener };
    this.#followers.add(follower);
    return {
      replay: this.#records.filter(({ level }) => isAtLeast(level, minimum)),
      stop: () => void this.#followers.delete(follower),
    };
  }

  /** The last lines at level INFO and above, truncated. Lower levels contain payloads and the output of scripts, so they are not shown. */
  recentLines(): string[] {
    const { replay, stop } = this.follow('INFO', () => {});
    stop();
    return replay.slice(-recent.lines).map(({ line }) => line.slice(0, recent.characters));
  }
}
