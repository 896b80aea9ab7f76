import type { Stats } from 'node:fs';
import {
  appendFile,
  type FileHandle,
  open,
  readlink,
  realpath,
  rename,
  rm,
  stat,
} from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  errorCode,
  fromDisk,
  type HandlerContext,
  isDirRefusal,
  runCommand,
  syncDir,
  systemErrorText,
  writingTo,
} from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';
import { unlessMissing } from '../shared/unless-missing.js';

export interface NewContent {
  readonly content: Uint8Array;
  /** Undefined: as before. */
  readonly mode?: number | undefined;
  /** The mode of a new file if there is no `mode`. Default: 644. */
  readonly newFileMode?: number | undefined;
  /** `haproxy`, `haproxy:adm`, `:adm`, or numbers. Undefined: as before. A new file gets the user of this agent. */
  readonly owner?: string | undefined;
  /** The content is never in a file that others could have opened before. Needs `mode`. */
  readonly isSecret?: boolean | undefined;
}

/** `dir` belongs to this agent alone. It is for drafts where the agent may not create files. */
export interface DraftHost extends Pick<HandlerContext, 'dir' | 'signal'> {
  /** Drafts of the same file with different purposes can exist at the same time. */
  readonly purpose?: string;
  /** Whether the directory of the target may still be missing. */
  readonly createsDirs?: boolean;
}

/** For commands that only set attributes. */
const commandLimitMs = 30_000;

/** The new content of a file, in a hidden file until it has been validated. Call `discard` in the end. */
export class Draft {
  readonly path: string;
  readonly #target: string;
  readonly #new: NewContent;
  readonly #host: DraftHost;

  /**
   * Writes a draft into the directory of the target, where relative paths in it mean the same. Its name begins with a dot, so that programs
   * that read the whole directory leave it out, and has the ending of the target, by which programs know what it contains.
   * A symbolic link stays a link: the file that it points to is replaced.
   *
   * @throws {Error} when the target is not a file, or a link to a file that does not exist
   */
  static async write(target: string, content: NewContent, host: DraftHost): Promise<Draft> {
    const file = await realpath(target).catch(() => refuseBrokenLink(target));
    if (content.isSecret) for (const path of [target, file]) await refusePublicDir(dirname(path));
    const name = draftName(file, host);
    const writeIn = (dir: string) => new Draft(join(dir, name), file, content, host).#write();
    if (host.createsDirs && (await statOf(dirname(file))) === undefined) return writeIn(host.dir);
    return writeIn(dirname(file)).catch((error) => {
      if (!isDirRefusal(error)) throw error;
      return writeIn(host.dir);
    });
  }

  /** Deletes a draft of this target that a crash has left behind. Never rejects, because a draft does no harm. */
  static async discardLeftover(target: string, host: DraftHost): Promise<void> {
    const discard = async () => {
      const file = await realpath(target).catch(() => target);
      for (const dir of [host.dir, dirname(file)])
        await rm(join(dir, draftName(file, host)), { force: true });
    };
    await fromDisk(dirname(target), discard).catch(() => undefined);
  }

  private constructor(path: string, target: string, content: NewContent, host: DraftHost) {
    this.path = path;
    this.#target = target;
    this.#new = content;
    this.#host = host;
  }

  /**
   * Replaces the target atomically, so that no program reads half a file. A target that cannot be replaced by renaming is written in
   * place.
   */
  async replaceTarget(): Promise<void> {
    const draft = await stat(this.path);
    const existing = await statOf(this.#target);
    const { owner } = this.#new;
    const hasSameOwner = draft.uid === existing?.uid && draft.gid === existing.gid;
    const isOwned = existing === undefined || owner !== undefined || hasSameOwner;
    try {
      // Only root may give files away.
      if (isOwned) {
        await rename(this.path, this.#target);
        return await syncDir(dirname(this.#target));
      }
    } catch (cause) {
      if (!isDirRefusal(cause)) throw cause;
      if (existing === undefined)
        throw new Error(`this agent may not create files in ${dirname(this.#target)}`, { cause });
    }
    const hasSameAccess = draft.mode === existing?.mode && (owner === undefined || hasSameOwner);
    if (this.#new.isSecret && !hasSameAccess)
      throw new Error(
        `${this.#target} can only be written in place: first give it the mode and the owner of the secret`,
      );
    const file = await open(this.#target, 'r+');
    try {
      if (owner !== undefined) await file.chown(draft.uid, draft.gid);
      if (draft.mode !== existing?.mode) await file.chmod(draft.mode & 0o777);
      await this.#writingTo(
        dirname(this.#target),
        overwrite(this.#target, file, this.#new.content),
      );
      await file.sync();
    } finally {
      await file.close();
    }
  }

  /** The disk may have died while the draft was validated. Then the next draft replaces it. */
  async discard(): Promise<void> {
    await fromDisk(this.path).then(
      () => rm(this.path, { force: true }),
      () => undefined,
    );
  }

  /** The system's errors name no file, and a push may have many. */
  #writingTo(dir: string, work: Promise<void>): Promise<void> {
    const nameTarget = (cause: unknown) => {
      const error = new Error(`cannot write ${this.#target}: ${systemErrorText(cause)}`, { cause });
      throw Object.assign(error, { code: errorCode(cause) });
    };
    return writingTo(dir, work.catch(nameTarget));
  }

  async #write(): Promise<this> {
    const existing = await statOf(this.#target);
    if (existing?.isFile() === false) throw new Error(`${this.#target} is not a file`);
    // A draft that a crash left behind may belong to somebody else, or be a link.
    await rm(this.path, { force: true });
    const file = await open(this.path, 'wx', 0o600).catch((cause) => {
      if (errorCode(cause) !== 'ENOENT') throw cause;
      throw new Error(`there is no directory ${dirname(this.path)}`);
    });
    try {
      // Before the content is written: only those who may read the target can read it.
      await this.#setAttributes(file, existing);
      await this.#writingTo(dirname(this.path), file.writeFile(this.#new.content));
      await file.sync();
      return this;
    } catch (error) {
      await this.discard();
      throw error;
    } finally {
      await file.close();
    }
  }

  async #setAttributes(file: FileHandle, existing: Stats | undefined): Promise<void> {
    const {
      newFileMode = 0o644,
      mode = existing?.mode ?? newFileMode,
      owner,
      isSecret,
    } = this.#new;
    if (existing !== undefined) {
      // Only GNU's `cp` can copy the access control list. Without it, the file loses the list.
      const copy = 'cp --attributes-only --preserve=mode,ownership "$TARGET" {}';
      // It also copies the old mode, and a user who opens the draft in that moment can read the content later.
      const hasFewerReaders = isSecret || (existing.mode & ~mode & 0o044) !== 0;
      if (!hasFewerReaders) await this.#run(copy, { TARGET: this.#target }).catch(() => undefined);
      const hasNewUser = owner !== undefined && !owner.startsWith(':');
      await file.chown(hasNewUser ? -1 : existing.uid, existing.gid).catch(() => undefined);
    }
    if (owner !== undefined) await this.#run(`chown ${owner} {}`);
    await file.chmod(mode & 0o777);
  }

  #run(command: string, environment = {}): Promise<string> {
    const { signal } = this.#host;
    return runCommand(command, { signal, timeoutMs: commandLimitMs, file: this.path, environment });
  }
}

/** Several agents may share a directory. An agent never reads `.tmp-ID.NAME` as configuration (docs/reference/configuration.md). */
function draftName(file: string, { dir, purpose = '' }: DraftHost): string {
  return `.tmp-${sha256Of(JSON.stringify([dir, purpose, file])).slice(0, 8)}.${basename(file)}`;
}

const statOf = (path: string) => unlessMissing(stat(path));

/** The file grows first, so that a full disk leaves its old content. */
async function overwrite(path: string, file: FileHandle, content: Uint8Array): Promise<void> {
  const { size } = await file.stat();
  try {
    await appendFile(path, content.subarray(size));
  } catch (error) {
    await file.truncate(size);
    throw error;
  }
  await file.writeFile(content);
  await file.truncate(content.length);
}

/** A file keeps its owner, and there any user could create it first, or a link in its place. */
async function refusePublicDir(dir: string): Promise<void> {
  if (((await statOf(dir))?.mode ?? 0) & 0o002)
    throw new Error(`all users may create files in ${dir} (choose another directory for a secret)`);
}

/** Resolves to the path if there is no link. */
async function refuseBrokenLink(path: string): Promise<string> {
  const end = await readlink(path).catch(() => undefined);
  if (end === undefined) return path;
  throw new Error(
    `${path} is a link to ${end}, which does not exist (create that file, or remove the link)`,
  );
}
