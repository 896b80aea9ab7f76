import { appendFile, mkdir, readFile, rename, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { HttpHost } from '@tserf/agent/http';
import { after, systemErrorText, type Timer } from '@tserf/core/internal';
import type { Entry } from '../../api/schemas.js';

/** A full file becomes the old one, and replaces that. */
const fileLimitBytes = 512 * 1_024;

/** While the disk fails, the newest entries stay in memory. */
const waitingLimitCharacters = 128 * 1_024;

const writeMs = 1_000;

/** Sorted as text, ids are in the order of time. */
export function entryId(at: number, unique: string): string {
  return `${String(Math.round(at)).padStart(13, '0')}-${unique}`;
}

/** The newest entries of a history, as lines of JSON in two files. */
export class HistoryFile {
  readonly #path: string;
  readonly #log: HttpHost['log'];
  #waiting = '';
  #timer: Timer | undefined;
  #writing: Promise<void> = Promise.resolve();
  #hasFailed = false;

  constructor(path: string, log: HttpHost['log']) {
    this.#path = path;
    this.#log = log;
  }

  add(entry: Entry): void {
    // The line break comes first, so that a line that a crash has cut off does not damage the next one.
    this.#waiting = `${this.#waiting}\n${JSON.stringify(entry)}`.slice(-waitingLimitCharacters);
    this.#timer ??= after(writeMs, () => void this.flush());
  }

  /** Some lines may be damaged, or occur twice. */
  async lines(): Promise<string[]> {
    await this.#writing;
    const texts = [this.#waiting];
    for (const path of [this.#path, `${this.#path}.old`])
      texts.push(await readFile(path, 'utf8').catch(() => ''));
    return texts.flatMap((text) => text.split('\n')).filter((line) => line !== '');
  }

  /** Writes what waits. After a failure, the next entry causes another attempt. */
  flush(): Promise<void> {
    this.#timer?.cancel();
    this.#writing = this.#writing.then(() => this.#write());
    return this.#writing;
  }

  async #write(): Promise<void> {
    this.#timer = undefined;
    const path = this.#path;
    const text = this.#waiting;
    if (text === '') return;
    this.#waiting = '';
    try {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await appendFile(path, text, { mode: 0o600 });
      if ((await stat(path)).size > fileLimitBytes) await rename(path, `${path}.old`);
      this.#hasFailed = false;
    } catch (error) {
      this.#waiting = (text + this.#waiting).slice(-waitingLimitCharacters);
      const problem = `Cannot save the history in ${path}: ${systemErrorText(error)}`;
      if (!this.#hasFailed) this.#log('WARN', `agent: ${problem} (see data_dir)`);
      this.#hasFailed = true;
    }
  }
}
