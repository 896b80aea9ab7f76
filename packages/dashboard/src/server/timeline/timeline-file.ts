import { appendFile, mkdir, readFile, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { HttpHost } from '@tserf/agent/http';
import { after, systemErrorText, type Timer } from '@tserf/core/internal';
import type { Entry } from '../../api/schemas.js';

/** A file is rotated when it reaches this size, replacing the previously rotated one. */
const fileLimitBytes = 512 * 1_024;

/** Limits the buffer that holds the newest entries while writes are failing. */
const pendingLimitCharacters = 128 * 1_024;

const writeMs = 1_000;

/** IDs sort chronologically as text. */
export function entryId(at: number, unique: string): string {
  return `${String(Math.round(at)).padStart(13, '0')}-${unique}`;
}

/** The newest entries of the timeline, as JSON lines in a file and its rotated predecessor. */
export class TimelineFile {
  readonly #path: string;
  readonly #log: HttpHost['log'];
  #pending = '';
  #timer: Timer | undefined;
  #writing: Promise<void> = Promise.resolve();
  #hasFailed = false;

  constructor(path: string, log: HttpHost['log']) {
    this.#path = path;
    this.#log = log;
  }

  add(entry: Entry): void {
    // Write the newline first, so that a line truncated by a crash doesn't corrupt the next one.
    this.#pending = `${this.#pending}\n${JSON.stringify(entry)}`.slice(-pendingLimitCharacters);
    this.#timer ??= after(writeMs, () => void this.flush());
  }

  /** Returns all lines. Some may be corrupt or duplicated. */
  async lines(): Promise<string[]> {
    await this.#writing;
    const texts = [this.#pending];
    for (const path of [this.#path, `${this.#path}.old`])
      texts.push(await readFile(path, 'utf8').catch(() => ''));
    // A power failure can leave NUL bytes in place of a line and its newline.
    return texts.flatMap((text) => text.split(/[\n\0]+/)).filter((line) => line !== '');
  }

  /** Writes pending entries. After a failure, the next entry triggers a retry. */
  flush(): Promise<void> {
    this.#timer?.cancel();
    this.#writing = this.#writing.then(() => this.#write());
    return this.#writing;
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
      if ((await stat(path)).size > fileLimitBytes) await rename(path, `${path}.old`);
      this.#hasFailed = false;
    } catch (error) {
      this.#pending = (text + this.#pending).slice(-pendingLimitCharacters);
      const problem = `Cannot save the timeline in ${path}: ${systemErrorText(error)}`;
      if (!this.#hasFailed) this.#log('WARN', `agent: ${problem} (see data_dir)`);
      this.#hasFailed = true;
    }
  }
}
