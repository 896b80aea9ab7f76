import type { FileRef } from '../protocol/file-ref.js';
import type { FetchOptions } from './fetch.js';
import type { IncomingFile } from './file-store.js';
import type { FileTransfer } from './file-transfer.js';

/** Maximum number of files that are kept while their commands wait for their turn or their signature. */
const pendingLimit = 20;

/** Such a file is deleted when its command has not been heard from for this long. */
const pendingMs = 600_000;

/** An upload that has been idle for this long is deleted when the next one starts. */
const abandonedMs = 600_000;

export interface ContentStoreOptions {
  readonly transfer: FileTransfer;
  /** Throws if a file with this first part is not accepted. */
  checkStart(part: Uint8Array): void;
  /** The SHA-256 of the files that specs and resources need. */
  needed(): Promise<readonly string[]>;
}

interface Upload {
  readonly file: IncomingFile;
  /** When its last part arrived. */
  usedMs: number;
}

/** The files of one plugin: it receives new ones on the coordinator, and deletes those that nothing needs. */
export class ContentStore {
  readonly #options: ContentStoreOptions;
  /** By the ID that the client has chosen. */
  readonly #uploads = new Map<string, Upload>();
  /** New files that no spec references yet: when each was last asked for, by SHA-256. */
  readonly #pending = new Map<string, number>();

  constructor(options: ContentStoreOptions) {
    this.#options = options;
  }

  /** Appends the next part to an upload. Offset 0 starts one. */
  async upload(id: string, offset: number, bytes: Uint8Array): Promise<void> {
    if (offset === 0) {
      this.#options.checkStart(bytes);
      await this.#discardAbandoned();
      await this.#uploads.get(id)?.file.discard();
      this.#uploads.set(id, { file: this.#options.transfer.begin(), usedMs: performance.now() });
    }
    const upload = this.#uploads.get(id);
    if (upload?.file.sizeBytes !== offset)
      throw new Error(
        'a part of the upload is missing: the agent has restarted, or the disk is full',
      );
    upload.usedMs = performance.now();
    await upload.file.write(bytes).catch((error) => {
      this.#uploads.delete(id);
      throw error;
    });
  }

  /** Turns a complete upload into a stored file. */
  async finishUpload(id: string): Promise<FileRef> {
    const upload = this.#uploads.get(id);
    if (upload === undefined) throw new Error('the agent has restarted since the upload');
    this.#uploads.delete(id);
    return this.#hold(await this.#options.transfer.keep(upload.file));
  }

  async add(content: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<FileRef> {
    return this.#hold(await this.#options.transfer.add(this.#checked(content)));
  }

  fetch(file: FileRef, options: FetchOptions): Promise<string> {
    return this.#options.transfer.fetch(file, options);
  }

  /** Keeps a new file for a command that is still waiting. */
  keepPending(sha256: string | undefined): void {
    if (sha256 !== undefined && this.#pending.delete(sha256))
      this.#pending.set(sha256, performance.now());
  }

  /** Deletes the files that are no longer needed. */
  async prune(): Promise<void> {
    const needed = await this.#options.needed().catch(() => undefined);
    // The dead disk of one resource must not stop the rollouts of the others.
    if (needed === undefined) return;
    for (const [sha256, usedMs] of this.#pending) {
      const isOver = performance.now() - usedMs > pendingMs || this.#pending.size > pendingLimit;
      if (isOver || needed.includes(sha256)) this.#pending.delete(sha256);
    }
    await this.#options.transfer.keepOnly([...needed, ...this.#pending.keys()]);
  }

  async #hold(file: FileRef): Promise<FileRef> {
    this.#pending.set(file.sha256, performance.now());
    await this.prune();
    return file;
  }

  async *#checked(content: Iterable<Uint8Array> | AsyncIterable<Uint8Array>) {
    let isFirst = true;
    for await (const part of content) {
      if (isFirst) this.#options.checkStart(part);
      isFirst = false;
      yield part;
    }
  }

  async #discardAbandoned(): Promise<void> {
    for (const [id, { file, usedMs }] of this.#uploads) {
      if (performance.now() - usedMs < abandonedMs) continue;
      this.#uploads.delete(id);
      await file.discard();
    }
  }
}
