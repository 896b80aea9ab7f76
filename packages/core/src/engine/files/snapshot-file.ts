import { type FileHandle, truncate } from 'node:fs/promises';
import { systemErrorText } from '../../common/error-text.js';
import { withRemedy } from '../../common/remedy.js';
import { openToAppend, replaceFile } from '../../common/replace-file.js';

/** The snapshot cannot be opened. The message matches Serf's. */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError';
}

/** Storage for a snapshot. All methods reject with the system error. */
export interface SnapshotDisk {
  readonly sizeBytes: number;
  append(text: string): Promise<void>;
  /** Replaces the contents atomically and durably. */
  replace(text: string): Promise<void>;
  /** Flushes the contents to disk. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** Longer lines are truncated when read. Real names and addresses are much shorter. */
const maxLineLength = 8_192;

/**
 * A power failure can leave NUL bytes in place of the last writes, and the next record then follows
 * without a line break. Splitting after the NULs keeps them with the preceding text, which marks
 * that line as corrupt.
 */
const lineEnd = /\n|(?<=\0)(?!\0)/;

/** World-readable, because every cluster member knows the contents anyway. */
const mode = 0o644;

/** The snapshot file of this node. */
export class SnapshotFile implements SnapshotDisk {
  readonly #path: string;
  #handle: FileHandle | undefined;
  #sizeBytes = 0;

  /**
   * Opens a snapshot, or creates an empty one, and passes each complete line to `line`. An
   * incomplete last line, left by a crash, is removed, so that the next record does not continue it
   * (protocol/serf §19.4). Rejects with a SnapshotError.
   */
  static async open(path: string, line: (text: string) => void): Promise<SnapshotFile> {
    const file = new SnapshotFile(path);
    try {
      file.#handle = await openToAppend(path, mode);
      // Compaction would replace a device such as /dev/null with a regular file.
      if (!(await file.#handle.stat()).isFile()) throw new Error('not a regular file');
      await file.#read(line);
      return file;
    } catch (cause) {
      await file.close().catch(() => undefined);
      const text = `failed to open snapshot: open ${path}: ${systemErrorText(cause)}`;
      throw withRemedy(
        new SnapshotError(text, { cause }),
        'choose a file in an existing directory that this user can write to',
      );
    }
  }

  private constructor(path: string) {
    this.#path = path;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  async append(text: string): Promise<void> {
    this.#handle ??= await openToAppend(this.#path, mode);
    await this.#handle.appendFile(text);
    this.#sizeBytes += Buffer.byteLength(text);
  }

  async replace(text: string): Promise<void> {
    // Close the file first. The handle would keep pointing to the old file, and Windows can't
    // replace a file that is open.
    await this.close();
    await replaceFile(this.#path, text, mode);
    this.#sizeBytes = Buffer.byteLength(text);
  }

  async sync(): Promise<void> {
    await this.#handle?.sync();
  }

  async close(): Promise<void> {
    const handle = this.#handle;
    this.#handle = undefined;
    await handle?.close();
  }

  async #read(line: (text: string) => void): Promise<void> {
    const handle = this.#handle as FileHandle;
    const content = await handle.readFile();
    this.#sizeBytes = content.lastIndexOf('\n') + 1;
    const lines = content.toString('utf8', 0, this.#sizeBytes).split(lineEnd);
    for (const text of lines.slice(0, -1)) line(text.slice(0, maxLineLength));
    // Truncate by path, because Windows can't truncate through a handle that was opened for
    // appending.
    if (content.length > this.#sizeBytes) await truncate(this.#path, this.#sizeBytes);
  }
}
