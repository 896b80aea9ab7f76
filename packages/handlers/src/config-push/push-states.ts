import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson, replaceFile, syncDir, writingTo, z } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';
import { unlessMissing } from '../shared/unless-missing.js';

const appliedSchema = z.object({
  /** Identifies the content of the spec. */
  key: z.string(),
  /** What this plugin has left in each file, by path. `isCreated`: the file did not exist before, so a later push may remove it. */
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
  /** The files are as before the change. Undoing it again would destroy what has happened to them since. */
  isUndone: z.boolean().optional(),
  previous: appliedSchema.optional(),
  /** The files that the change writes or removes, by path, with their earlier attributes. Null: there was no file. */
  backups: z.record(z.string(), z.object({ mode: z.int(), uid: z.int(), gid: z.int() }).nullable()),
  createdDirs: z.array(z.string()),
  /** The `reload` that came with the change, if any. Undoing the first push runs it, too. */
  reload: z.string().optional(),
});

const stateSchema = z.object({
  resource: z.string(),
  applied: appliedSchema.optional(),
  /** How to undo the last change. It is on the disk before the first file is touched. */
  journal: journalSchema.optional(),
  /** The files that may have drafts, and the directories that are created for them. Present only during a change, or after a crash. */
  staging: z.object({ paths: z.array(z.string()), dirs: z.array(z.string()) }).optional(),
  /** Identifies the last contents that a command or the service has refused. */
  refused: z.string().optional(),
});

export type Applied = Readonly<z.output<typeof appliedSchema>>;
export type Journal = Readonly<z.output<typeof journalSchema>>;
export type PushState = Readonly<z.output<typeof stateSchema>>;

/** What the plugin remembers about the files of each resource. Paths do not include the option `root`. */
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

  /** The other resource that manages this file, if there is one. */
  ownerOf(path: string, except: string): string | undefined {
    for (const { resource, applied, journal } of this.#states.values()) {
      const isChanging = journal?.isComplete === false && path in journal.backups;
      if (resource !== except && (isChanging || applied?.files[path])) return resource;
    }
    return undefined;
  }

  /** The change is visible at once. Resolves when it is on the disk. */
  async update(resource: string, changes: Partial<PushState>): Promise<void> {
    const state = { ...this.get(resource), ...changes };
    this.#states.set(resource, state);
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    const path = `${this.backupDir(resource)}.json`;
    await writingTo(this.#dir, replaceFile(path, JSON.stringify(state), 0o600));
  }

  async delete(resource: string): Promise<void> {
    if (!this.#states.delete(resource)) return;
    await rm(`${this.backupDir(resource)}.json`, { force: true });
    await rm(this.backupDir(resource), { recursive: true, force: true });
    await syncDir(this.#dir);
  }

  /** Where the earlier contents of a resource's files are kept. */
  backupDir(resource: string): string {
    return join(this.#dir, sha256Of(resource));
  }
}
