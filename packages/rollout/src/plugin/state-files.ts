import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createDir, createMutex, readJson, replaceFile, syncDir, z } from '@tserf/agent/plugin';

const entrySchema = z.object({ name: z.string(), text: z.string() });

/** A durable key-value store with one file per key. Files are replaced atomically. */
export class StateFiles {
  /** The store's contents at the time it was opened. */
  readonly saved = new Map<string, string>();
  readonly #dir: string;
  readonly #serialize = createMutex();

  static async open(dir: string): Promise<StateFiles> {
    const store = new StateFiles(dir);
    createDir(dir);
    for (const file of await readdir(dir)) {
      const entry = readJson(entrySchema, await readFile(join(dir, file)));
      if (entry !== undefined) store.saved.set(entry.name, entry.text);
    }
    return store;
  }

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** Stores a value durably, or deletes it if `text` is undefined. */
  write(name: string, text: string | undefined): Promise<void> {
    const path = join(this.#dir, `${createHash('sha256').update(name).digest('hex')}.json`);
    return this.#serialize(async () => {
      if (text !== undefined) return replaceFile(path, JSON.stringify({ name, text }), 0o600);
      await rm(path, { force: true });
      await syncDir(this.#dir);
    });
  }
}
