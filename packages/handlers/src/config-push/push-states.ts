import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson, replaceFile, syncDir, withDiskFullContext, z } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';
import { unlessMissing } from '../shared/unless-missing.js';

const appliedSchema = z.object({
  /** Identifies the content of the spec. */
  key: z.string(),
  /**
   * The files that this plugin wrote, by path. `isCreated` means that the file did not exist
   * before, so a later push may remove it.
   */
  files: z.record(
    z.string(),
    z.object({ sha256: z.string(), isSecret: z.boolean(), isCreated: z.boolean() }),
  ),
  /** The directories that were created for the files. */
  dirs: z.array(z.string()),
});

const journalSchema = z.object({
  /** False while the files may be any mix of old and new. */
  isComplete: z.boolean(),
  /** The change has been undone. Undoing it again would destroy any edits made since. */
  isUndone: z.boolean().optional(),
  previous: appliedSchema.optional(),
  /**
   * The previous attributes of each file that the change writes or removes, by path. Null if the
   * file did not exist.
   */
  backups: z.record(z.string(), z.object({ mode: z.int(), uid: z.int(), gid: z.int() }).nullable()),
  createdDirs: z.array(z.string()),
  /** The change's `reload` command, if any. It also runs when the first push is undone. */
  reload: z.string().optional(),
});

const stateSchema = z.object({
  resource: z.string(),
  applied: appliedSchema.optional(),
  /** Records how to undo the last change. It is persisted before the first file is touched. */
  journal: journalSchema.optional(),
  /**
   * The files that may have drafts, and the directories created for them. Present only during a
   * change or after a crash.
   */
  staging: z.object({ paths: z.array(z.string()), dirs: z.array(z.string()) }).optional(),
  /**
   * A fingerprint of the most recent contents that were rejected by a command or by the service.
   */
  refused: z.string().optional(),
});

export type Applied = Readonly<z.output<typeof appliedSchema>>;
export type Journal = Readonly<z.output<typeof journalSchema>>;
export type PushState = Readonly<z.output<typeof stateSchema>>;

/** The persistent state of each resource's files. Paths do not include the `root` option. */
export class PushStates {
  readonly #dir: string;
  readonly #states = new Map<string, PushState>();

  static async open(pluginDir: string): Promise<PushStates> {
    const states = new PushStates(join(pluginDir, 'managed'));
    const names = (await unlessMissing(readdir(states.#dir))) ?? [];
    for (const name of names.filter((each) => each.endsWith('.json'))) {
      const state = readJson(stateSchema, await readFile(join(states.#dir, name)));
      if (state !== undefined) states.#states.set(state.resource, state);
    }
    return states;
  }

  private constructor(dir: string) {
    this.#dir = dir;
  }

  get(resource: string): PushState {
    return this.#states.get(resource) ?? { resource };
  }

  /** Returns the resource other than `except` that manages this file, if any. */
  ownerOf(path: string, except: string): string | undefined {
    for (const { resource, applied, journal } of this.#states.values()) {
      const isChanging = journal?.isComplete === false && path in journal.backups;
      if (resource !== except && (isChanging || applied?.files[path])) return resource;
    }
    return undefined;
  }

  /**
   * Updates a resource's state. The change is visible immediately, and the promise resolves once it
   * has been persisted.
   */
  async update(resource: string, changes: Partial<PushState>): Promise<void> {
    const state = { ...this.get(resource), ...changes };
    this.#states.set(resource, state);
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const path = `${this.backupDir(resource)}.json`;
    await withDiskFullContext(this.#dir, replaceFile(path, JSON.stringify(state), 0o600));
  }

  async delete(resource: string): Promise<void> {
    if (!this.#states.delete(resource)) return;
    await rm(`${this.backupDir(resource)}.json`, { force: true });
    await rm(this.backupDir(resource), { recursive: true, force: true });
    await syncDir(this.#dir);
  }

  /** The directory that holds the previous contents of a resource's files. */
  backupDir(resource: string): string {
    return join(this.#dir, sha256Of(resource));
  }
}
