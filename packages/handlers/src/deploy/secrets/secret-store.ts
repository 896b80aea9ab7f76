import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createMutex, readJson, replaceFile, withDiskFullContext, z } from '@tserf/agent/plugin';
import { unlessMissing } from '../../shared/unless-missing.js';

const fileKeySchema = z.object({
  manifest: z.string(),
  /** The file key in base64. It decrypts only this manifest's file. */
  fileKey: z.string(),
});

export type FileKey = Readonly<z.output<typeof fileKeySchema>>;

const storedSchema = z.object({
  name: z.string(),
  /** The timestamp of the spec that produced this state. */
  atMs: z.number(),
  /** Absent after `unset`. */
  current: fileKeySchema.extend({ value: z.string() }).optional(),
  /**
   * The previous value's file key. It is kept for rollbacks, because a node that got that value
   * through a grant could not otherwise decrypt it again.
   */
  previous: fileKeySchema.optional(),
});

export type StoredSecret = Readonly<z.output<typeof storedSchema>>;

const stateSchema = z.object({
  secrets: z.array(storedSchema),
  /**
   * True if a value changed outside a command that restarts the app, and the app has not been
   * started since.
   */
  isMissed: z.boolean(),
});

type State = Readonly<z.output<typeof stateSchema>>;

/**
 * Stores one app's secrets on this node, in a file that only the agent can read. Changes are
 * persisted before they become visible.
 */
export class SecretStore {
  readonly #file: string;
  readonly #serialize = createMutex();
  #state: State | undefined;

  constructor(file: string) {
    this.#file = file;
  }

  /** A damaged file counts as empty, so that the node fetches its secrets again. */
  async read(): Promise<State> {
    if (this.#state !== undefined) return this.#state;
    const text = (await unlessMissing(readFile(this.#file, 'utf8'))) ?? '';
    this.#state ??= readJson(stateSchema, text) ?? { secrets: [], isMissed: false };
    return this.#state;
  }

  async find(name: string): Promise<StoredSecret | undefined> {
    return (await this.read()).secrets.find((each) => each.name === name);
  }

  /**
   * Stores or unsets a value.
   *
   * @param isUnattended True if no command is going to restart the app for this change.
   */
  put(next: Omit<StoredSecret, 'previous'>, isUnattended: boolean): Promise<void> {
    return this.#change(next.name, isUnattended, (old) => {
      const isSame = old?.current?.manifest === next.current?.manifest;
      const previous = isSame ? old?.previous : old?.current;
      return { ...next, previous: previous && fileKeySchema.parse(previous) };
    });
  }

  /**
   * Deletes every trace of a secret, unless it was stored from a spec that is newer than `untilMs`.
   */
  remove(name: string, untilMs: number, isUnattended: boolean): Promise<void> {
    return this.#change(name, isUnattended, (old) => (old && old.atMs > untilMs ? old : undefined));
  }

  markApplied(): Promise<void> {
    return this.#serialize(async () => {
      const state = await this.read();
      if (state.isMissed) await this.#save({ ...state, isMissed: false });
    });
  }

  #change(
    name: string,
    isUnattended: boolean,
    update: (old: StoredSecret | undefined) => StoredSecret | undefined,
  ): Promise<void> {
    return this.#serialize(async () => {
      const { secrets, isMissed } = await this.read();
      const old = secrets.find((each) => each.name === name);
      const next = update(old);
      if (next === old) return;
      await this.#save({
        secrets: [...secrets.filter((each) => each !== old), ...(next ? [next] : [])],
        isMissed: isMissed || (isUnattended && old?.current?.value !== next?.current?.value),
      });
    });
  }

  async #save(state: State): Promise<void> {
    const dir = dirname(this.#file);
    await withDiskFullContext(dir, replaceFile(this.#file, JSON.stringify(state), 0o600));
    this.#state = state;
  }
}
