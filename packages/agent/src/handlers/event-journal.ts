import { appendFileSync, existsSync, readFileSync, renameSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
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

export interface JournalHost {
  readonly log: Log;
  /** Logs that a file is unreadable, and shows it in `tserf status`. */
  warnUnreadable(path: string, message: string): void;
}

/**
 * Persists which events a handler has processed, one per line in an append-only file. When the file
 * is full, it is rotated and replaces the previous one. A crash can corrupt at most the last line,
 * and corrupt lines are ignored.
 *
 * On a disk error, the agent logs a warning and continues with its in-memory state. A file that
 * it could not read is moved aside before the next write.
 */
export class EventJournal {
  readonly #file: string;
  readonly #fileLimit: number;
  readonly #host: JournalHost;
  readonly #rareLog: RareLog;
  readonly #unreadable = new Set<string>();
  readonly #inProgress = new Set<string>();
  #keys: Set<string>;
  #olderKeys: ReadonlySet<string>;

  constructor(dir: string, host: JournalHost, fileLimit = defaultFileLimit) {
    this.#file = join(dir, '.handled');
    this.#fileLimit = fileLimit;
    this.#host = host;
    this.#rareLog = new RareLog(host.log);
    this.#olderKeys = this.#read(this.#olderFile);
    this.#keys = this.#read(this.#file);
  }

  /**
   * Claims an event. Returns false if it has already been handled or is in progress; otherwise the
   * caller must call `end`.
   *
   * @param isNew Whether the event is known to be new, even if an earlier one had the same key.
   */
  begin(key: string, isNew = false): boolean {
    if (this.#inProgress.has(key) || (!isNew && this.has(key))) return false;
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
      for (const file of this.#unreadable) {
        if (existsSync(file)) renameSync(file, `${file}.unreadable-${Date.now()}`);
        this.#unreadable.delete(file);
      }
      // Write the newline first, to terminate any partial line left by a crash.
      appendFileSync(this.#file, `\n${key}`, { mode: 0o600 });
      if (this.#keys.size >= this.#fileLimit) renameSync(this.#file, this.#olderFile);
    } catch (error) {
      const text = `agent: Cannot write ${this.#file}, so events may be handled again after a restart`;
      this.#rareLog.write('WARN', `${text}: ${systemErrorText(error)}`);
    }
    if (this.#keys.size < this.#fileLimit) return;
    this.#olderKeys = this.#keys;
    this.#keys = new Set();
  }

  get #olderFile(): string {
    return `${this.#file}.old`;
  }

  #read(file: string): Set<string> {
    if (!existsSync(file)) return new Set();
    try {
      // A power failure can leave NUL bytes in place of a line and its newline.
      const lines = readFileSync(file, 'latin1').split(/[\n\0]+/);
      return new Set(lines.filter((line) => line.length === keyLength).slice(-this.#fileLimit));
    } catch (error) {
      this.#unreadable.add(file);
      // All clients see the warning, and an escaped name may be a script's command line.
      const isPrivate = basename(dirname(file)).includes('%');
      if (isPrivate) this.#host.log('ERR', `agent: Cannot read ${file}`);
      const shown = isPrivate ? "a handler's journal, which the log names" : file;
      this.#host.warnUnreadable(
        file,
        `cannot read ${shown}: ${systemErrorText(error)} (the file is kept, but events may be handled again; restart the agent to clear this warning)`,
      );
      return new Set();
    }
  }
}
