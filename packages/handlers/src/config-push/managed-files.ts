import { mkdir, readFile, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  createPublicDir,
  type FileOnDisk,
  readFileOnDisk,
  syncDir,
  unlessMissing,
  withDiskFullContext,
  withDiskTimeout,
} from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';
import { type DraftHost, FileDraft, type NewContent } from './draft.js';
import type { ForeignFiles } from './foreign-files.js';
import type { Applied, Journal, PushState, PushStates } from './push-states.js';

/** The new content of one file. */
export interface FileWrite extends NewContent {
  /** An absolute path, not including the `root` option. */
  readonly path: string;
  /** Rejects if the file at `draft` is invalid. */
  readonly validate?: ((draft: string) => Promise<unknown>) | undefined;
}

/** One version of a push, as it applies to this node. */
export interface Change {
  /** Identifies the content of the spec. */
  readonly key: string;
  readonly writes: readonly FileWrite[];
  /** The `reload` command from the spec. */
  readonly reload: string | undefined;
  /** Whether the files are tserf's afterwards. Those that are restored belong to the user again. */
  readonly outcome: 'managed' | 'restored';
}

export interface ManagedFilesHost extends DraftHost {
  readonly states: PushStates;
  readonly foreign: ForeignFiles;
  /** The directory that paths are resolved against. */
  readonly root: string;
  /** Whether missing directories are created. */
  readonly createsDirs: boolean;
}

/**
 * The files of one resource, which change as a unit. A journal and backups make it possible to
 * complete or undo a change, even after a crash.
 */
export class ManagedFiles {
  readonly #resource: string;
  readonly #host: ManagedFilesHost;

  constructor(resource: string, host: ManagedFilesHost) {
    this.#resource = resource;
    this.#host = host;
  }

  get state(): PushState {
    return this.#host.states.get(this.#resource);
  }

  /** Maps a pushed path to its location on this machine. */
  locate(path: string): string {
    return join(this.#host.root, path);
  }

  /** Reads a file. Resolves to undefined if it does not exist. */
  read(path: string): Promise<FileOnDisk | undefined> {
    const file = this.locate(path);
    return withDiskTimeout(file, () => readFileOnDisk(file));
  }

  /** Returns the files that were edited or deleted since this plugin wrote them. */
  async manualEdits(): Promise<{ readonly path: string; readonly isDeleted: boolean }[]> {
    const { applied, journal } = this.state;
    const changes = [];
    for (const [path, { sha256 }] of Object.entries(applied?.files ?? {})) {
      if (journal?.isComplete === false && path in journal.backups) continue;
      const file = await this.read(path);
      if (file === undefined || sha256Of(file.content) !== sha256)
        changes.push({ path, isDeleted: file === undefined });
    }
    return changes;
  }

  /**
   * Returns the files that an earlier version created and that the new version no longer contains.
   */
  removals(writes: readonly Pick<FileWrite, 'path'>[]): string[] {
    const { applied, journal } = this.state;
    const created = Object.entries(applied?.files ?? {}).filter(([, file]) => file.isCreated);
    const interrupted = journal?.isComplete === false ? Object.entries(journal.backups) : [];
    const paths = [...created, ...interrupted.filter(([, backup]) => backup === null)];
    const kept = new Set(writes.map(({ path }) => path));
    return [...new Set(paths.map(([path]) => path))].filter((path) => !kept.has(path));
  }

  /**
   * Whether these contents differ from both the applied ones and the most recently refused ones.
   */
  isNew(writes: readonly FileWrite[]): boolean {
    const { applied, refused } = this.state;
    const isApplied = ({ path, content }: FileWrite) =>
      applied?.files[path]?.sha256 === sha256Of(content);
    return !writes.every(isApplied) && refused !== fingerprintOf(filesOf(writes));
  }

  /**
   * Validates new contents without changing anything. `purpose` separates a dry run's drafts from
   * those of a real step.
   */
  async check(writes: readonly FileWrite[], purpose = ''): Promise<void> {
    await this.#withDrafts(writes, purpose, async () => {});
  }

  /**
   * Starts a change by discarding the previous journal, so there is nothing to undo until `replace`
   * runs.
   */
  async begin(): Promise<void> {
    await this.#host.foreign.rescueOriginals();
    if (this.state.journal?.isComplete) await this.#updateState({ journal: undefined });
  }

  /** Validates all files, and then replaces them. */
  async replace(change: Change): Promise<void> {
    const paths = change.writes.map(({ path }) => path);
    const createdDirs = await this.#missingDirs(paths);
    try {
      await this.#updateState({ staging: { paths, dirs: createdDirs } });
      await this.#createDirs(createdDirs);
      await this.#withDrafts(change.writes, '', (drafts) =>
        this.#commit(change, drafts, createdDirs),
      );
    } catch (error) {
      const refused = fingerprintOf(filesOf(change.writes));
      if (!this.#host.signal.aborted) await this.#updateState({ refused });
      throw error;
    } finally {
      await this.sweep();
    }
  }

  /** Deletes the drafts and empty directories that `replace` left behind, even if it crashed. */
  async sweep(): Promise<void> {
    const { staging } = this.state;
    if (staging === undefined) return;
    for (const path of staging.paths)
      await FileDraft.discardLeftover(this.locate(path), this.#draftHost(''));
    await this.#removeDirs(staging.dirs);
    await this.#updateState({ staging: undefined });
  }

  /** Undoes the last change by restoring replaced and removed files and deleting new ones. */
  async undo(): Promise<void> {
    const { journal, applied, refused } = this.state;
    if (journal === undefined || journal.isUndone) return;
    for (const path of Object.keys(journal.backups))
      await this.#host.foreign.keepBeforeUndo(path, await this.read(path));
    await this.#updateState({ journal: { ...journal, isComplete: false } });
    for (const [path, backup] of Object.entries(journal.backups))
      await (backup === null ? this.#remove(path) : this.#restore(path, backup, journal));
    await this.#removeDirs(journal.createdDirs);
    await this.#updateState({
      applied: journal.previous,
      journal: { ...journal, isComplete: true, isUndone: true },
      refused: journal.isComplete ? fingerprintOf(applied?.files ?? {}) : refused,
    });
  }

  /** Stops managing the files, and leaves them as they are. */
  async forget(): Promise<void> {
    const { states, foreign } = this.#host;
    if (states.problem(this.#resource) === undefined) {
      await foreign.rescueOriginals();
      await foreign.release([]);
    }
    await states.delete(this.#resource);
  }

  /**
   * Writes and validates the drafts, then calls `use` with the drafts that differ from the files on
   * disk, keyed by path.
   */
  async #withDrafts(
    writes: readonly FileWrite[],
    purpose: string,
    use: (drafts: ReadonlyMap<string, FileDraft>) => Promise<void>,
  ): Promise<void> {
    const host = this.#draftHost(purpose);
    const drafts: FileDraft[] = [];
    const differing = new Map<string, FileDraft>();
    try {
      for (const write of writes) {
        const { path, content, mode, owner, validate } = write;
        const file = await this.read(path);
        const isSame = file?.content.equals(content) && file.mode === (mode ?? file.mode);
        if (isSame && owner === undefined && validate === undefined) continue;
        const draft = await FileDraft.write(this.locate(path), write, host);
        drafts.push(draft);
        await validate?.(draft.path);
        const { uid, gid } = await stat(draft.path);
        const hasNewOwner = owner !== undefined && (uid !== file?.uid || gid !== file.gid);
        if (!isSame || hasNewOwner) differing.set(path, draft);
      }
      await use(differing);
    } finally {
      for (const draft of drafts) await draft.discard();
    }
  }

  async #commit(change: Change, drafts: ReadonlyMap<string, FileDraft>, createdDirs: string[]) {
    const { applied: old, journal: last } = this.state;
    const removals = this.removals(change.writes);
    // This change was already completed just before the agent crashed, so keep its journal.
    if (last?.isComplete && old?.key === change.key && drafts.size + removals.length === 0) return;
    const paths = change.writes.map(({ path }) => path);
    const { foreign } = this.#host;
    const interrupted = last?.isComplete === false ? Object.keys(last.backups) : [];
    for (const path of new Set([...paths, ...removals, ...interrupted])) {
      const next = change.writes.find((write) => write.path === path)?.content;
      await foreign.keepBeforeChange(path, await this.read(path), next);
    }
    const journal = await this.#writeJournal([...drafts.keys(), ...removals], change, createdDirs);
    for (const draft of drafts.values()) await draft.replaceTarget();
    for (const path of removals) await this.#remove(path);
    // An interrupted change may have replaced files that are not part of this one.
    const covered = new Set([...paths, ...removals]);
    for (const [path, backup] of Object.entries(journal.backups))
      if (backup !== null && !covered.has(path)) await this.#restore(path, backup, journal);
    const dirs = await this.#removeDirs([
      ...new Set([...(old?.dirs ?? []), ...journal.createdDirs]),
    ]);
    const managed = change.outcome === 'managed' ? change.writes : [];
    await foreign.release(managed.map(({ path }) => path));
    const files = filesOf(
      managed,
      (path) => old?.files[path]?.isCreated ?? journal.backups[path] === null,
    );
    await this.#updateState({
      applied: { key: change.key, files, dirs },
      journal: { ...journal, isComplete: true },
    });
  }

  /**
   * Backs up these paths and writes the journal. After an interrupted change, the existing journal
   * is extended instead of replaced, because it records the original state.
   */
  async #writeJournal(paths: readonly string[], change: Change, createdDirs: readonly string[]) {
    await this.begin();
    const { applied, journal: interrupted } = this.state;
    const dir = this.#host.states.backupDir(this.#resource);
    if (interrupted === undefined) await rm(dir, { recursive: true, force: true });
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const backups = { ...interrupted?.backups };
    for (const path of paths.filter((each) => !(each in backups))) {
      const file = await this.read(path);
      backups[path] = file ? { mode: file.mode, uid: file.uid, gid: file.gid } : null;
      if (file === undefined) continue;
      const backup = this.#host.states.backupOf(this.#resource, path);
      await withDiskFullContext(dir, writeFile(backup, file.content, { mode: 0o600, flush: true }));
    }
    await syncDir(dir);
    const journal: Journal = {
      isComplete: false,
      previous: interrupted === undefined ? applied : interrupted.previous,
      backups,
      createdDirs: [...(interrupted?.createdDirs ?? []), ...createdDirs],
      written: {
        ...interrupted?.written,
        ...Object.fromEntries(change.writes.map(({ path, content }) => [path, sha256Of(content)])),
      },
      reload: change.reload,
    };
    // There must be no await between checking for another owner and claiming the files, so that the
    // two steps are atomic.
    this.refuseForeign(change.writes);
    await this.#updateState({ journal });
    return journal;
  }

  /**
   * Throws if another resource manages one of these files. Two desired states for one file would
   * overwrite each other unpredictably.
   */
  refuseForeign(writes: readonly Pick<FileWrite, 'path'>[]): void {
    for (const { path } of writes) {
      const owner = this.#host.states.ownerOf(path, this.#resource);
      if (owner === undefined) continue;
      const what = owner === path ? 'was pushed on its own' : `belongs to the push of ${owner}`;
      throw new TserfError(
        'CONFLICT',
        `${path} ${what}: update it with the same kind of push, or first run "tserf push forget '${owner}'"`,
      );
    }
  }

  async #restore(path: string, backup: Omit<FileOnDisk, 'content'>, journal: Journal) {
    const { mode, uid, gid } = backup;
    const content = await readFile(this.#host.states.backupOf(this.#resource, path));
    const now = await this.read(path);
    const isOwned = now?.uid === uid && now.gid === gid;
    if (isOwned && now.mode === mode && now.content.equals(content)) return;
    await this.#createDirs(await this.#missingDirs([path]));
    const owner = isOwned ? undefined : `${uid}:${gid}`;
    const isSecret = journal.previous?.files[path]?.isSecret;
    const draft = await FileDraft.write(
      this.locate(path),
      { content, mode, owner, isSecret },
      this.#draftHost(''),
    );
    await draft.replaceTarget().finally(() => draft.discard());
  }

  async #remove(path: string): Promise<void> {
    await rm(this.locate(path), { force: true });
    await unlessMissing(syncDir(dirname(this.locate(path))));
  }

  /**
   * Gives each resource its own drafts, because two resources may prepare the same file before one
   * of them is refused.
   */
  #draftHost(purpose: string): DraftHost {
    return { ...this.#host, purpose: `${purpose} ${this.#resource}` };
  }

  /** The directories that have to be created for these files, outermost first. */
  async #missingDirs(paths: readonly string[]): Promise<string[]> {
    const missing = new Set<string>();
    const isMissing = async (dir: string) =>
      dir !== '/' && !missing.has(dir) && !(await unlessMissing(stat(this.locate(dir))));
    for (const path of this.#host.createsDirs ? paths : [])
      for (let dir = dirname(path); await isMissing(dir); dir = dirname(dir)) missing.add(dir);
    return [...missing].sort();
  }

  async #createDirs(dirs: readonly string[]): Promise<void> {
    for (const dir of dirs) await createPublicDir(this.locate(dir));
  }

  /** Removes the directories that are empty, and returns the rest. */
  async #removeDirs(dirs: readonly string[]): Promise<string[]> {
    const kept: string[] = [];
    for (const dir of dirs.toSorted().reverse())
      await rmdir(this.locate(dir)).then(
        () => syncDir(dirname(this.locate(dir))),
        () => kept.push(dir),
      );
    return kept;
  }

  #updateState(changes: Partial<PushState>): Promise<void> {
    return this.#host.states.update(this.#resource, changes);
  }
}

function filesOf(
  writes: readonly FileWrite[],
  isCreated: (path: string) => boolean = () => false,
): Applied['files'] {
  return Object.fromEntries(
    writes.map(({ path, content, isSecret = false }) => [
      path,
      { sha256: sha256Of(content), isSecret, isCreated: isCreated(path) },
    ]),
  );
}

function fingerprintOf(files: Applied['files']): string {
  return sha256Of(
    JSON.stringify(Object.entries(files).map(([path, { sha256 }]) => [path, sha256])),
  );
}
