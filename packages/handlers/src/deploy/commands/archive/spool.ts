import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemErrorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type ChunkSource, chunkBytes, type FileEntry, sha256Of } from '@tserf/rollout/commands';

/** A file's size and chunk hashes. */
export type FileContent = Pick<FileEntry, 'size' | 'sha256'>;

/**
 * Spools an archive's chunks to a temporary file, because the agent requests them only after all
 * have been hashed.
 */
export class Spool implements ChunkSource {
  readonly #file: number;
  readonly #locations = new Map<string, { readonly offset: number; readonly size: number }>();
  #sizeBytes = 0;
  readonly #chunk = Buffer.allocUnsafeSlow(chunkBytes);
  #filled = 0;
  #content = { size: 0, sha256: [] as string[] };

  /** The file is unlinked right away, so it is cleaned up no matter how the process exits. */
  constructor() {
    const path = join(tmpdir(), `tserf-${randomUUID()}`);
    this.#file = explainWriteError(() => openSync(path, 'wx+', 0o600));
    rmSync(path);
  }

  /** Appends to the current file. */
  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + chunkBytes - this.#filled);
      this.#chunk.set(part, this.#filled);
      this.#filled += part.length;
      at += part.length;
      if (this.#filled === chunkBytes) this.#flush();
    }
  }

  /** Finishes the current file and starts the next. */
  endFile(): FileContent {
    if (this.#filled > 0) this.#flush();
    const content = this.#content;
    this.#content = { size: 0, sha256: [] };
    return content;
  }

  read(sha256: string): Uint8Array {
    const { offset = 0, size = 0 } = this.#locations.get(sha256) ?? {};
    const chunk = Buffer.allocUnsafe(size);
    return chunk.subarray(0, readSync(this.#file, chunk, 0, size, offset));
  }

  close(): void {
    closeSync(this.#file);
  }

  #flush(): void {
    const chunk = this.#chunk.subarray(0, this.#filled);
    const hash = sha256Of(chunk);
    this.#filled = 0;
    this.#content.size += chunk.length;
    this.#content.sha256.push(hash);
    if (this.#locations.has(hash)) return;
    explainWriteError(() => writeFileSync(this.#file, chunk));
    this.#locations.set(hash, { offset: this.#sizeBytes, size: chunk.length });
    this.#sizeBytes += chunk.length;
  }
}

function explainWriteError<Result>(write: () => Result): Result {
  try {
    return write();
  } catch (error) {
    throw new TserfError(
      'FAILED',
      `cannot write to ${tmpdir()}: ${systemErrorText(error)} (set TMPDIR to use another directory)`,
    );
  }
}
