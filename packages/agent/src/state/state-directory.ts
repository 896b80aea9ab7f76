import { createHash } from 'node:crypto';
import type { StateFile } from './state-file.js';

/**
 * State files of one format, one per key, so that damage to one doesn't affect the others. A key
 * can be any string.
 */
export class StateDirectory<Value> {
  /** By file name. */
  readonly #files: Map<string, StateFile<Value>>;
  /** Returns the instance for a file that doesn't exist yet. */
  readonly #create: (name: string) => StateFile<Value>;

  /** Plugins get their directories from `context.stateDirectory`. */
  constructor(files: Map<string, StateFile<Value>>, create: (name: string) => StateFile<Value>) {
    this.#files = files;
    this.#create = create;
  }

  get files(): readonly StateFile<Value>[] {
    return [...this.#files.values()];
  }

  /** Returns the file for a key if there is one. Unlike `file`, it is safe for untrusted keys. */
  find(key: string): StateFile<Value> | undefined {
    return this.#files.get(fileNameOf(key));
  }

  /** Returns the file for a key. It stays in memory until `delete`. */
  file(key: string): StateFile<Value> {
    const name = fileNameOf(key);
    const file = this.#files.get(name) ?? this.#create(name);
    this.#files.set(name, file);
    return file;
  }

  /** Deletes the file for a key. Don't use the key until this has settled. */
  async delete(key: string): Promise<void> {
    const name = fileNameOf(key);
    const file = this.#files.get(name);
    await file?.delete();
    this.#files.delete(name);
    file?.close();
  }
}

/** Returns a recognizable name that is unique even on a file system that ignores case. */
function fileNameOf(key: string): string {
  if (/^[a-z\d][a-z\d_-]{0,63}$/.test(key)) return `${key}.json`;
  const words = key.match(/[a-z\d]+/gi) ?? ['key'];
  const hash = createHash('sha256').update(key).digest('hex').slice(0, 32);
  return `${words.join('-').slice(0, 64)}.${hash}.json`;
}
