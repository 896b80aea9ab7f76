import { appendFileSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { systemErrorText } from '@tserf/core/internal';
import { createDir } from '../system/create-dir.js';
import type { Log } from '../system/log/log-record.js';
import { RareLog } from '../system/log/rare-log.js';

/**
 * Maximum number of events per file. With two files (480 kB in total), the journal remembers
 * between this many events and twice as many.
 */
const defaultFileLimit = 10_000;

/** Length of the keys from `eventKeyOf`. */
const keyLength = 22;

/**
 * Persists which events a handler has processed, one per line in an append-only file. When the file
 * is full, it is rotated and replaces the previous one. A crash can corrupt at most the last line,
 * and corrupt lines are ignored.
 *
 * On a disk error, the agent logs a warning and continues with its in-memory state.
 */
export class EventJournal {
  readonly #file: string;
  readonly #fileLimit: number;
  readonly #rareLog: RareLog;
  readonly #inProgress = new Set<string>();
  #keys: Set<string>;
  #olderKeys: ReadonlySet<string>;

  constructor(dir: string, log: Log, fileLimit = defaultFileLimit) {
    this.#file = join(dir, '.handled');
    this.#fileLimit = fileLimit;
    this.#rareLog = new RareLog(log);
    this.#olderKeys = this.#read(this.#olderFile);
    this.#keys = this.#read(this.#file);
  }

  /**
   * Claims an event. Returns false if it has already been handled or is in progress; otherwise the
   * caller must call `end`.
   */
  begin(key: string): boolean {
    if (this.#inProgress.has(key) || this.has(key)) return false;
    this.#inProgress.add(key);
    return true;
  }

  end(key: string, isHandled: boolean): void {
    this.#inProgress.delete(key);
    if (isHandled) this.#add(key);
  }

  /** Whether an event has been handled. */
  has(key: string): boolean {
    return this.#keys.has(key) || this.#olderKeys.has(key);
  }

  #add(key: string): void {
    this.#keys.add(key);
    try {
      createDir(dirname(this.#file), 0o700);
      // Write the newline first, to terminate any partial line left by a crash.
      appendFileSync(this.#file, `\n${key}`, { mode: 0o600 });
      if (this.#keys.size >= this.#fileLimit) renameSync(this.#file, this.#olderFile);
    } catch (error) {
      this.#warn('write', this.#file, error);
    }
    if (this.#keys.size < this.#fileLimit) return;
    this.#olderKeys = this.#keys;
    this.#keys = new Set();
  }

  get #olderFile(): string {
    return `${this.#file}.old`;
  }

  #read(file: string): Set<string> {
    try {
      // A power failure can leave NUL bytes in place of a line and its newline.
      const lines = readFileSync(file, 'latin1').split(/[\n\0]+/);
      return new Set(lines.filter((line) => line.length === keyLength).slice(-this.#fileLimit));
    } catch (error) {
      const isNew = error instanceof Error && 'code' in error && error.code === 'ENOENT';
      if (!isNew) this.#warn('read', file, error);
      return new Set();
    }
  }

  #warn(what: string, file: string, error: unknown): void {
    const text = `agent: Cannot ${what} ${file}, so events may be handled again after a restart`;
    this.#rareLog.write('WARN', `${text}: ${systemErrorText(error)}`);
  }
}
