import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncDir } from '@tserf/agent/experimental';
import { type HandlerContext, type StateDirectory, type StateFormat, z } from '@tserf/agent/plugin';
import { StepError, sha256Of } from '@tserf/rollout';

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
  /**
   * The SHA-256 of each file that the change writes, by path. A journal without this is from a version
   * that kept no originals.
   */
  written: z.record(z.string(), z.string()).optional(),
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

/** @public Exported for the test of recorded formats. */
export const pushStateFormat: StateFormat<PushState | undefined> = {
  version: 1,
  kind: 'record',
  schema: stateSchema,
  empty: undefined,
  remedy: 'move it away and restart the agent; the next push then replaces any edits made by hand',
};

/** The persistent state of each resource's files. Paths do not include the `root` option. */
export class PushStates {
  readonly #dir: string;
  readonly #states: StateDirectory<PushState | undefined>;

  static async open(context: Pick<HandlerContext, 'dir' | 'stateDirectory'>): Promise<PushStates> {
    const dir = join(context.dir, 'managed');
    return new PushStates(dir, await context.stateDirectory(dir, pushStateFormat));
  }

  private constructor(dir: string, states: StateDirectory<PushState | undefined>) {
    this.#dir = dir;
    this.#states = states;
  }

  /** @throws {StateFileError} If the resource has a `problem`. */
  get(resource: string): PushState {
    return this.#states.find(resource)?.value ?? { resource };
  }

  /** Why a resource's state is unreadable. */
  problem(resource: string): string | undefined {
    return this.#states.find(resource)?.problem;
  }

  /**
   * Returns the resource other than `except` that manages this file, if any.
   *
   * @throws {StateFileError} If an unreadable state might be that of the owner.
   */
  ownerOf(path: string, except: string): string | undefined {
    const states = this.#states.files.flatMap(({ salvaged }) => salvaged ?? []);
    for (const { resource, applied, journal } of states) {
      const isChanging = journal?.isComplete === false && path in journal.backups;
      if (resource !== except && (isChanging || applied?.files[path])) return resource;
    }
    if (this.get(except).applied?.files[path] === undefined)
      for (const file of this.#states.files) file.assertReadable();
    return undefined;
  }

  /**
   * Updates a resource's state. The change is visible immediately, and the promise resolves once it
   * has been persisted.
   */
  async update(resource: string, changes: Partial<PushState>): Promise<void> {
    const state = { ...this.get(resource), ...changes };
    const failure = await this.#states.file(resource).save(state);
    if (failure !== undefined) throw new StepError(failure);
  }

  async delete(resource: string): Promise<void> {
    if (this.#states.find(resource) === undefined) return;
    await this.#states.delete(resource);
    await rm(this.backupDir(resource), { recursive: true, force: true });
    await syncDir(this.#dir);
  }

  /** The directory that holds the previous contents of a resource's files. */
  backupDir(resource: string): string {
    return join(this.#dir, sha256Of(resource));
  }

  /** The file that holds the previous content of one of them. */
  backupOf(resource: string, path: string): string {
    return join(this.backupDir(resource), sha256Of(path));
  }
}
