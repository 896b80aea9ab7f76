import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { errorCode, readJson } from '@tserf/agent/experimental';
import { replaceFile } from '@tserf/agent/plugin';
import { flagSchema } from './protocol.js';

/**
 * This node's flags, stored in a directory that apps read. Each flag is a file such as
 * `new-checkout.json`.
 */
export class FlagStore {
  #dir;

  /** @param {string} dir */
  constructor(dir) {
    this.#dir = dir;
  }

  /**
   * Resolves to the flag's percentage, or undefined if there is no such flag.
   *
   * @param {string} name
   * @throws {Error} If the file is unreadable or invalid.
   */
  async read(name) {
    const text = await readFile(this.#path(name), 'utf8').catch(unlessMissing);
    if (text === undefined) return undefined;
    const flag = readJson(flagSchema, text);
    if (flag === undefined) throw new Error(`${this.#path(name)} is not a valid flag`);
    return flag.percent;
  }

  /**
   * Replaces the file atomically, so that apps never see a partial write. Removes it if `percent`
   * is undefined.
   *
   * @param {string} name
   * @param {number | undefined} percent
   */
  async write(name, percent) {
    if (percent === undefined) return rm(this.#path(name), { force: true });
    await mkdir(this.#dir, { recursive: true });
    await replaceFile(this.#path(name), `${JSON.stringify({ percent })}\n`, 0o644);
  }

  /** Rejects if an app could not read one of the flags. */
  async verify() {
    const files = (await readdir(this.#dir).catch(unlessMissing)) ?? [];
    for (const file of files) {
      if (file.endsWith('.json')) await this.read(basename(file, '.json'));
    }
  }

  /** @param {string} name */
  #path(name) {
    return join(this.#dir, `${name}.json`);
  }
}

/** @param {unknown} error */
function unlessMissing(error) {
  if (errorCode(error) === 'ENOENT') return undefined;
  throw error;
}
