import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { replaceFile } from '@tserf/agent/plugin';
import { flagSchema } from './protocol.ts';

/**
 * This node's flags, stored in a directory that apps read. Each flag is a file such as
 * `new-checkout.json`.
 */
export class FlagStore {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /**
   * Resolves to the flag's percentage, or undefined if there is no such flag.
   *
   * @throws {Error} If the file is unreadable or invalid.
   */
  async read(name: string): Promise<number | undefined> {
    const text = await readFile(this.#path(name), 'utf8').catch(unlessMissing);
    if (text === undefined) return undefined;
    try {
      return flagSchema.parse(JSON.parse(text)).percent;
    } catch (cause) {
      throw new Error(`${this.#path(name)} is not a valid flag`, { cause });
    }
  }

  /**
   * Replaces the file atomically, so that apps never see a partial write. Removes it if `percent`
   * is undefined.
   */
  async write(name: string, percent: number | undefined): Promise<void> {
    if (percent === undefined) return rm(this.#path(name), { force: true });
    await mkdir(this.#dir, { recursive: true });
    await replaceFile(this.#path(name), `${JSON.stringify({ percent })}\n`, 0o644);
  }

  /** Rejects if an app could not read one of the flags. */
  async verify(): Promise<void> {
    const files = (await readdir(this.#dir).catch(unlessMissing)) ?? [];
    for (const file of files) {
      if (file.endsWith('.json')) await this.read(basename(file, '.json'));
    }
  }

  #path(name: string): string {
    return join(this.#dir, `${name}.json`);
  }
}

function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code === 'ENOENT') return undefined;
  throw error;
}
