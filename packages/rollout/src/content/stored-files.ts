import { chmod, mkdir } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { promisify } from 'node:util';
import { freeBytes, syncTree, withDiskFullContext } from '@tserf/agent/experimental';
import type { Files, InstallOptions, RepairOptions } from '../resource/files.js';
import type { ArchivePosition, ArchiveSlice, SliceEnd } from '../store/jobs.js';
import type { Difference } from '../store/tree-reader.js';
import type { StoreJobs } from './store-jobs.js';

/** Implements `Files` by running jobs against the chunk store. */
export class StoredFiles implements Files {
  readonly manifest: string;
  readonly fetch: Files['fetch'];
  readonly #jobs: StoreJobs;

  constructor(manifest: string, jobs: StoreJobs, fetch: Files['fetch']) {
    this.manifest = manifest;
    this.fetch = fetch;
    this.#jobs = jobs;
  }

  summary(): ReturnType<Files['summary']> {
    return this.#jobs.run('summarize', { manifest: this.manifest });
  }

  read(): ReturnType<Files['read']> {
    return this.#jobs.run('readEntries', { manifest: this.manifest });
  }

  readFile(path: string, limitBytes: number): ReturnType<Files['readFile']> {
    return this.#jobs.run('readFile', { manifest: this.manifest, path, limitBytes });
  }

  digestOf(path: string): ReturnType<Files['digestOf']> {
    return this.#jobs.run('digestOf', { manifest: this.manifest, path });
  }

  changesSince(since: string | undefined): ReturnType<Files['changesSince']> {
    return this.#jobs.run('listChanges', { manifest: this.manifest, since });
  }

  async install(dir: string, options: InstallOptions): Promise<void> {
    const { modifiedMs, previous, signal, onProgress } = options;
    const input = { manifest: this.manifest, dir, modifiedMs, previous };
    const write = async () => {
      // Keep the directory private until the files are verified. A reflink can only be verified
      // after it is created, and a symlink in the previous version could have caused it to clone a
      // secret file.
      await mkdir(dir, { mode: 0o700 });
      const entryCount = await inSlices(async (from) => {
        const end = await this.#jobs.run('installSlice', { ...input, from }, signal);
        onProgress?.(end.next / end.total);
        return end;
      });
      await chmod(dir, 0o755);
      await syncTree(dir, signal, entryCount);
    };
    await withDiskFullContext(dir, write());
  }

  async archive(pipe: Socket, options: Parameters<Files['archive']>[1]): Promise<void> {
    const { modifiedMs, only, signal, onProgress } = options;
    const write = promisify<Uint8Array, void>(pipe.write.bind(pipe));
    let from: ArchivePosition | undefined = { entry: 0, chunk: 0 };
    while (from !== undefined) {
      const input = { manifest: this.manifest, modifiedMs, only, from };
      const slice: ArchiveSlice = await this.#jobs.run('archiveSlice', input, signal);
      onProgress?.(slice.fraction);
      await write(slice.bytes);
      freeBytes(slice.bytes);
      from = slice.next;
    }
  }

  async verify(dir: string, signal: AbortSignal): Promise<readonly Difference[]> {
    const found: (readonly Difference[])[] = [];
    await inSlices(async (from) => {
      const input = { manifest: this.manifest, dir, from };
      const { differences, ...end } = await this.#jobs.run('verifySlice', input, signal);
      found.push(differences);
      return end;
    });
    return found.flat();
  }

  async repair(
    dir: string,
    differences: readonly Difference[],
    { asideDir, modifiedMs, signal }: RepairOptions,
  ): Promise<void> {
    const input = { manifest: this.manifest, dir, differences, asideDir, modifiedMs };
    await withDiskFullContext(dir, this.#jobs.run('repair', input, signal));
    await syncTree(dir, signal);
  }
}

/** Resolves to the number of entries. */
async function inSlices(run: (from: number) => Promise<SliceEnd>): Promise<number> {
  let end = await run(0);
  while (end.next < end.total) end = await run(end.next);
  return end.total;
}
