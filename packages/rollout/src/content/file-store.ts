import { createHash, randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import {
  appendFile,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writingTo } from '@tserf/agent/plugin';
import { chunkBytes, type FileRef, listEntry, sha256Of } from '../protocol/file-ref.js';

/** Begins the names of files that are being added. A crash can leave them behind. */
const draftPrefix = 'new-';

/**
 * Files in a directory of their own, named by their SHA-256. `SHA256.list` contains the chunk list. A file may be incomplete or damaged: its
 * readers compare each chunk with the list.
 */
export class FileStore {
  readonly #dir: string;

  /** Creates the directory if it does not exist. Other users cannot read it: the files may contain passwords. */
  static async open(dir: string): Promise<FileStore> {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    for (const name of await readdir(dir))
      if (name.startsWith(draftPrefix)) await rm(join(dir, name), { force: true });
    return new FileStore(dir);
  }

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** The path of a file, whether it exists or not. */
  path(sha256: string): string {
    return join(this.#dir, sha256);
  }

  /** Undefined when there is none. */
  readList(sha256: string): Promise<Uint8Array | undefined> {
    return readFile(`${this.path(sha256)}.list`).catch(() => undefined);
  }

  writeList(sha256: string, list: Uint8Array): Promise<void> {
    return writeFile(`${this.path(sha256)}.list`, list, { mode: 0o600 });
  }

  /** Reads a part of a file. Undefined when the file is not here, or ends before. */
  async read(sha256: string, offset: number, bytes: number): Promise<Uint8Array | undefined> {
    try {
      const file = await open(this.path(sha256));
      const part = Buffer.allocUnsafeSlow(bytes);
      const { bytesRead } = await file.read(part, 0, bytes, offset).finally(() => file.close());
      return bytesRead === bytes ? part : undefined;
    } catch {
      return undefined;
    }
  }

  /** Whether a file of this size is here. Unlike `isIntact`, it does not read it. */
  async has({ sha256, sizeBytes }: FileRef): Promise<boolean> {
    const stats = await stat(this.path(sha256)).catch(() => undefined);
    return stats?.size === sizeBytes;
  }

  /** Whether all of the file is here, with a chunk list. */
  async isIntact(sha256: string): Promise<boolean> {
    if (!(await this.readList(sha256))?.length) return false;
    const hash = createHash('sha256');
    try {
      for await (const part of createReadStream(this.path(sha256))) hash.update(part);
    } catch {
      return false;
    }
    return hash.digest('hex') === sha256;
  }

  async delete(sha256: string): Promise<void> {
    await this.deleteUnless((each) => each !== sha256);
  }

  /** Deletes the files whose SHA-256 is not wanted. */
  async deleteUnless(isWanted: (sha256: string) => boolean): Promise<void> {
    for (const name of await readdir(this.#dir)) {
      const [sha256 = ''] = name.split('.');
      if (!name.startsWith(draftPrefix) && !isWanted(sha256))
        await rm(join(this.#dir, name), { force: true });
    }
  }
}

/** A file that arrives in parts of any size, one after another. After an error, it is gone. */
export class IncomingFile {
  readonly #store: FileStore;
  readonly #limitBytes: number;
  readonly #path: string;
  readonly #hash = createHash('sha256');
  readonly #list: Uint8Array[] = [];
  /** The number of bytes that have arrived. */
  sizeBytes = 0;

  constructor(store: FileStore, limitBytes: number) {
    this.#store = store;
    this.#limitBytes = limitBytes;
    this.#path = store.path(`${draftPrefix}${randomUUID()}`);
  }

  /** Throws when the file becomes larger than its limit. */
  async write(part: Uint8Array): Promise<void> {
    try {
      if (this.sizeBytes + part.length > this.#limitBytes) throw sizeError(this.#limitBytes);
      for (let at = 0; at < part.length; ) {
        const left = chunkBytes - (this.sizeBytes % chunkBytes);
        const piece = part.subarray(at, at + left);
        this.#hash.update(piece);
        at += piece.length;
        this.sizeBytes += piece.length;
        if (piece.length === left) this.#list.push(listEntry(this.#hash));
      }
      // The file is open only meanwhile: the next part may never come.
      await writingTo(dirname(this.#path), appendFile(this.#path, part, { mode: 0o600 }));
    } catch (error) {
      await this.discard();
      throw error;
    }
  }

  /** Keeps the file under its SHA-256. */
  async finish(): Promise<FileRef> {
    const { sizeBytes } = this;
    // An empty file may have had no part.
    if (sizeBytes === 0) await this.write(new Uint8Array());
    if (sizeBytes % chunkBytes > 0) this.#list.push(listEntry(this.#hash));
    const sha256 = this.#hash.digest('hex');
    const list = Buffer.concat(this.#list);
    try {
      await this.#store.writeList(sha256, list);
      await rename(this.#path, this.#store.path(sha256));
    } catch (error) {
      await this.discard();
      throw error;
    }
    return { sha256, sizeBytes, listSha256: sha256Of(list) };
  }

  discard(): Promise<void> {
    return rm(this.#path, { force: true });
  }
}

export function sizeError(limitBytes: number): Error {
  return new Error(`the file is larger than ${limitBytes} bytes`);
}
