import { existsSync } from 'node:fs';
import { appendFile, mkdir, readFile, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { after, errorCode, systemErrorText, type Timer, within } from '@tserf/core/internal';
import type { Log } from '../system/log/log-record.js';

/** A file is rotated when it reaches this size, replacing the previously rotated one. */
const fileLimitBytes = 512 * 1_024;

/** Limits the buffer that holds the newest entries while writes are failing. */
const pendingLimitCharacters = 128 * 1_024;

const writeMs = 1_000;
const stopLimitMs = 2_000;

export interface TimelineHost {
  readonly log: Log;
  warnUnreadable(path: string, message: string | undefined): void;
}

/** The newest entries of the timeline, as JSON lines in a file and its rotated predecessor. */
export class TimelineFile {
  readonly #path: string;
  readonly #host: TimelineHost;
  #pending = '';
  #timer: Timer | undefined;
  #writing: Promise<void> = Promise.resolve();
  #hasFailed = false;
  /** Whether the last call of `lines` could read everything. */
  isReadable = true;

  constructor(path: string, host: TimelineHost) {
    this.#path = path;
    this.#host = host;
  }

  add(entry: object): void {
    // Write the newline first, so that a line truncated by a crash doesn't corrupt the next one.
    this.#pending = `${this.#pending}\n${JSON.stringify(entry)}`.slice(-pendingLimitCharacters);
    this.#timer ??= after(writeMs, () => void this.#flush());
  }

  /** Returns all lines. Some may be corrupt or duplicated. */
  async lines(): Promise<string[]> {
    await this.#writing;
    const texts: (string | undefined)[] = [this.#pending];
    for (const path of [this.#path, `${this.#path}.old`]) texts.push(await this.#read(path));
    this.isReadable = !texts.includes(undefined);
    // A power failure can leave NUL bytes in place of a line and its newline.
    return texts.flatMap((text = '') => text.split(/[\n\0]+/)).filter((line) => line !== '');
  }

  /** A disk that hangs must not block the agent's shutdown. */
  stop(): Promise<void> {
    return within(stopLimitMs, this.#flush(), undefined);
  }

  /** Writes pending entries. After a failure, the next entry triggers a retry. */
  #flush(): Promise<void> {
    this.#timer?.cancel();
    this.#writing = this.#writing.then(() => this.#write());
    return this.#writing;
  }

  /** Resolves to undefined if the file is unreadable. */
  async #read(path: string): Promise<string | undefined> {
    try {
      const text = await readFile(path, 'utf8').catch((error) => {
        if (errorCode(error) !== 'ENOENT' && existsSync(path)) throw error;
        return '';
      });
      this.#host.warnUnreadable(path, undefined);
      return text;
    } catch (error) {
      const remedy = 'the timeline is incomplete until you repair the file or move it away';
      this.#host.warnUnreadable(path, `cannot read ${path}: ${systemErrorText(error)} (${remedy})`);
      return undefined;
    }
  }

  async #rotate(): Promise<void> {
    const older = `${this.#path}.old`;
    if ((await this.#read(older)) === undefined)
      await rename(older, `${older}.unreadable-${Date.now()}`);
    await rename(this.#path, older);
  }

  async #write(): Promise<void> {
    this.#timer = undefined;
    const path = this.#path;
    const text = this.#pending;
    if (text === '') return;
    this.#pending = '';
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await appendFile(path, text, { mode: 0o600 });
      if ((await stat(path)).size > fileLimitBytes) await this.#rotate();
      this.#hasFailed = false;
    } catch (error) {
      this.#pending = (text + this.#pending).slice(-pendingLimitCharacters);
      const problem = `Cannot save the timeline in ${path}: ${systemErrorText(error)}`;
      if (!this.#hasFailed) this.#host.log('WARN', `agent: ${problem} (see data_dir)`);
      this.#hasFailed = true;
    }
  }
}
