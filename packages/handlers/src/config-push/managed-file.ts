import { readFileSync } from 'node:fs';
import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { fromDisk, readJson, replaceFile, z } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';
import { unlessMissing } from '../shared/unless-missing.js';
import { Draft, type DraftHost, type NewContent } from './draft.js';

const stateSchema = z.object({ sha256: z.string(), mode: z.int(), uid: z.int(), gid: z.int() });

type FileState = Readonly<z.output<typeof stateSchema>>;

const memorySchema = z.object({
  /** The content that this plugin left in the file, as SHA-256. */
  sha256: z.string().optional(),
  /** The spec to which its content belongs. */
  spec: z.string().optional(),
  isSecret: z.boolean().optional(),
  /** The file may have any content: a change, or rolling back from it, has begun and not ended. */
  isReplacing: z.boolean().optional(),
  /** What `putBack` puts back: the file that the last change replaced, and the command for its service. Its content is in the backup. */
  before: stateSchema
    .extend({
      spec: z.string().optional(),
      reload: z.string().optional(),
      isSecret: z.boolean().optional(),
    })
    .optional(),
  /** The last content that a command or the service refused, as SHA-256. */
  refused: z.string().optional(),
});

type Memory = Readonly<z.output<typeof memorySchema>>;

interface Change extends NewContent {
  /** Identifies the spec that it belongs to. */
  readonly spec: string | undefined;
  /** A command that makes the service read the file. */
  readonly reload: string | undefined;
  /** Rejects if the file at this path is wrong. */
  readonly validate?: (path: string) => Promise<unknown>;
}

/** A file that this plugin writes, and what it remembers of it over a restart. */
export class ManagedFile {
  readonly path: string;
  readonly #host: DraftHost;
  readonly #backup: string;
  readonly #memoryPath: string;
  #known: Memory | undefined;

  constructor(path: string, host: DraftHost) {
    const saved = join(host.dir, 'managed', sha256Of(path));
    this.path = path;
    this.#host = host;
    this.#backup = `${saved}.before`;
    this.#memoryPath = `${saved}.json`;
  }

  /** Read when it is needed: many resources are opened only to see whether they exist. */
  get memory(): Memory {
    this.#known ??= readMemory(this.#memoryPath);
    return this.#known;
  }

  /** What somebody else did to the file since this plugin wrote it. */
  async difference(): Promise<'changed by hand' | 'deleted by hand' | undefined> {
    const { sha256, isReplacing } = this.memory;
    if (sha256 === undefined || isReplacing) return undefined;
    const state = await stateOf(this.path);
    if (state === undefined) return 'deleted by hand';
    return state.sha256 === sha256 ? undefined : 'changed by hand';
  }

  /** Whether the file neither has this content nor refused it last. */
  isNew(content: Uint8Array): boolean {
    const { sha256, refused } = this.memory;
    return ![sha256, refused].includes(sha256Of(content));
  }

  /** Validates a new content without changing the file. */
  async check(change: Change): Promise<void> {
    const draft = await this.#draft(change);
    await draft.discard();
  }

  /** Begins a change: until `replace`, there is nothing to put back. */
  async begin(): Promise<void> {
    if (!this.memory.isReplacing) await this.#remember({ before: undefined });
  }

  /** Validates a new content and replaces the file atomically. */
  async replace(change: Change): Promise<void> {
    const draft = await this.#draft(change);
    try {
      const { spec, reload, isSecret } = change;
      const before = await stateOf(this.path);
      const next = await stateOf(draft.path);
      // After a crash, and when the backup is put back, there is one already.
      if (this.memory.before === undefined && !isDeepStrictEqual(before, next)) {
        if (before !== undefined)
          await writeFile(this.#backup, await readFile(this.path), { mode: 0o600, flush: true });
        const old = this.memory;
        const saved = before && { ...before, spec: old.spec, isSecret: old.isSecret, reload };
        await this.#remember({ isReplacing: true, before: saved });
      }
      await draft.replaceTarget();
      await this.#remember({ isReplacing: false, sha256: next?.sha256, spec, isSecret });
    } finally {
      await draft.discard();
    }
  }

  /** Puts back what the last change replaced. If there was no file, the new one stays, because its service may come later. */
  async putBack(): Promise<void> {
    const { before, sha256: refused } = this.memory;
    if (before === undefined) return;
    const { mode, uid, gid, spec, reload, isSecret } = before;
    const now = await stateOf(this.path);
    const owner = now?.uid === uid && now.gid === gid ? undefined : `${uid}:${gid}`;
    const content = await readFile(this.#backup);
    await this.#remember({ isReplacing: true });
    await this.replace({ content, mode, owner, spec, reload, isSecret });
    await this.#remember({ refused });
  }

  /** The file stays as it is, and belongs to others from now on. */
  async forget(): Promise<void> {
    this.#known = {};
    for (const path of [this.#memoryPath, this.#backup]) await rm(path, { force: true });
  }

  async #draft(change: Change): Promise<Draft> {
    await fromDisk(this.path);
    const draft = await Draft.write(this.path, change, this.#host);
    try {
      await change.validate?.(draft.path);
      return draft;
    } catch (error) {
      await draft.discard();
      if (!this.#host.signal.aborted) await this.#remember({ refused: sha256Of(change.content) });
      throw error;
    }
  }

  async #remember(changes: Memory): Promise<void> {
    this.#known = { ...this.memory, ...changes };
    await mkdir(dirname(this.#memoryPath), { recursive: true, mode: 0o700 });
    await replaceFile(this.#memoryPath, JSON.stringify(this.memory), 0o600);
  }
}

function readMemory(path: string): Memory {
  try {
    return readJson(memorySchema, readFileSync(path)) ?? {};
  } catch {
    // There is none yet.
    return {};
  }
}

/** Undefined if there is no such file. */
async function stateOf(path: string): Promise<FileState | undefined> {
  const about = await unlessMissing(fromDisk(path, () => stat(path)));
  const content = await unlessMissing(fromDisk(path, () => readFile(path)));
  if (about === undefined || content === undefined) return undefined;
  return { sha256: sha256Of(content), mode: about.mode & 0o7777, uid: about.uid, gid: about.gid };
}
