import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { FileOnDisk, KeptFiles } from '@tserf/agent/experimental';
import { unlessMissing } from '@tserf/agent/experimental';
import { sha256Of } from '@tserf/rollout';
import type { PushStates } from './push-states.js';

interface ForeignFilesHost {
  readonly states: PushStates;
  readonly kept: KeptFiles;
  /** The directory that paths are resolved against. */
  readonly root: string;
}

/** Keeps a copy of each file of a resource that no push has written, before a change destroys it. */
export class ForeignFiles {
  readonly #resource: string;
  readonly #host: ForeignFilesHost;
  #copies: string[] = [];

  constructor(resource: string, host: ForeignFilesHost) {
    this.#resource = resource;
    this.#host = host;
  }

  /** Says where the copies are that were made since the last call, if any. */
  takeRemark(): string | undefined {
    const [first, ...others] = new Set(this.#copies);
    this.#copies = [];
    if (others.length > 0)
      return `kept copies of ${others.length + 1} files in ${this.#host.kept.dir}`;
    return first && `kept a copy of the previous file as ${first}`;
  }

  /** @param next The new content, unless the file is removed. */
  async keepBeforeChange(
    path: string,
    found: FileOnDisk | undefined,
    next: Uint8Array | undefined,
  ): Promise<void> {
    if (found === undefined || (await this.#isAccountedFor(path, found))) return;
    const { applied, journal } = this.#state;
    const isInterrupted = journal?.isComplete === false && path in journal.backups;
    if (applied?.files[path] !== undefined || isInterrupted) {
      if (next === undefined || !found.content.equals(next)) await this.#keep(path, found, 'edit');
      return;
    }
    // An original is kept even if the push has the same content, because the next one may not.
    const released = await this.#host.kept.written(this.#locate(path));
    if (!released?.includes(sha256Of(found.content))) await this.#keep(path, found, 'original');
  }

  /** The file may have been edited while the rollout was running or paused. */
  async keepBeforeUndo(path: string, found: FileOnDisk | undefined): Promise<void> {
    if (found !== undefined && !(await this.#isAccountedFor(path, found)))
      await this.#keep(path, found, 'edit');
  }

  /** Remembers what was pushed to the files that are no longer managed, so it is never an original. */
  async release(stillManaged: readonly string[]): Promise<void> {
    for (const [path, { sha256 }] of Object.entries(this.#state.applied?.files ?? {}))
      if (!stillManaged.includes(path))
        await this.#host.kept.noteWritten(this.#locate(path), [sha256]);
  }

  /** Earlier versions had an original only in the backup of its first push, which the next one deletes. */
  async rescueOriginals(): Promise<void> {
    for (const path of Object.keys(this.#state.journal?.backups ?? {})) {
      const file = await this.#unkeptOriginal(path);
      if (file !== undefined) await this.#keep(path, file, 'original');
    }
  }

  async original(path: string): Promise<FileOnDisk | undefined> {
    return (await this.#unkeptOriginal(path)) ?? this.#host.kept.original(this.#locate(path));
  }

  get #state() {
    return this.#host.states.get(this.#resource);
  }

  /** Whether a push has written this content, or an interrupted one has already dealt with it. */
  async #isAccountedFor(path: string, { content }: FileOnDisk): Promise<boolean> {
    const { applied, journal } = this.#state;
    const hash = sha256Of(content);
    if (applied?.files[path]?.sha256 === hash) return true;
    if (journal === undefined || journal.isUndone || !(path in journal.backups)) return false;
    return journal.written?.[path] === hash || (await this.#backup(path))?.equals(content) === true;
  }

  async #unkeptOriginal(path: string): Promise<FileOnDisk | undefined> {
    const { journal } = this.#state;
    const access = journal?.backups[path];
    if (!access || journal.written || journal.isUndone || journal.previous?.files[path])
      return undefined;
    const content = await this.#backup(path);
    return content && { ...access, content };
  }

  #backup(path: string): Promise<Buffer | undefined> {
    return unlessMissing(readFile(this.#host.states.backupOf(this.#resource, path)));
  }

  async #keep(path: string, file: FileOnDisk, kind: 'original' | 'edit'): Promise<void> {
    this.#copies.push(await this.#host.kept.keep(this.#locate(path), file, kind));
  }

  #locate(path: string): string {
    return join(this.#host.root, path);
  }
}
