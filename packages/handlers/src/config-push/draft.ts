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
  isDirRefusal,
  syncDir,
  systemErrorText,
  unlessMissing,
  withDiskFullContext,
  withDiskTimeout,
} from '@tserf/agent/experimental';
import { type HandlerContext, runCommand, TserfError } from '@tserf/agent/plugin';
import { sha256Of } from '@tserf/rollout';

export interface NewContent {
  readonly content: Uint8Array;
  /** If undefined, the existing mode is kept. */
  readonly mode?: number | undefined;
  /** The mode for a new file when `mode` is not set. Default: 644. */
  readonly newFileMode?: number | undefined;
  /**
   * `haproxy`, `haproxy:adm`, `:adm`, or numeric IDs. If undefined, the existing owner is kept, and
   * a new file belongs to the agent's user.
   */
  readonly owner?: string | undefined;
  /**
   * If true, the content is never written to a file that another user could already have open.
   * Requires `mode`.
   */
  readonly isSecret?: boolean | undefined;
}

/**
 * `dir` is private to this agent. Drafts go there if the agent cannot create files next to the
 * target.
 */
export interface DraftHost extends Pick<HandlerContext, 'dir' | 'signal'> {
  /** Drafts of the same file can coexist if they have different purposes. */
  readonly purpose?: string;
  /** Whether the target's directory is allowed to be missing. */
  readonly createsDirs?: boolean;
}

/** Timeout for the commands that set file attributes. */
const commandLimitMs = 30_000;

/**
 * A file's new content, held in a hidden file until it has been validated. Always call `discard`
 * when done.
 */
export class FileDraft {
  readonly path: string;
  readonly #target: string;
  readonly #new: NewContent;
  readonly #host: DraftHost;

  /**
   * Writes a draft next to the target, so that relative paths in the draft resolve the same way.
   * The draft's name starts with a dot, so that tools that read the whole directory skip it. The
   * name also keeps the target's extension, which tools use to detect the format. If the target is
   * a symbolic link, the link is kept and the file it points to is replaced.
   *
   * @throws {TserfError} If the target is not a regular file, or is a dangling link.
   */
  static async write(target: string, content: NewContent, host: DraftHost): Promise<FileDraft> {
    const file = await realpath(target).catch(() => refuseBrokenLink(target));
    if (content.isSecret) for (const path of [target, file]) await refusePublicDir(dirname(path));
    const name = draftName(file, host);
    const writeIn = (dir: string) => new FileDraft(join(dir, name), file, content, host).#write();
    if (host.createsDirs && (await statOf(dirname(file))) === undefined) return writeIn(host.dir);
    return writeIn(dirname(file)).catch((error) => {
      if (!isDirRefusal(error)) throw error;
      return writeIn(host.dir);
    });
  }

  /**
   * Deletes a draft of this target left behind by a crash. Never rejects, because a leftover draft
   * is harmless.
   */
  static async discardLeftover(target: string, host: DraftHost): Promise<void> {
    const discard = async () => {
      const file = await realpath(target).catch(() => target);
      for (const dir of [host.dir, dirname(file)])
        await rm(join(dir, draftName(file, host)), { force: true });
    };
    await withDiskTimeout(dirname(target), discard).catch(() => undefined);
  }

  private constructor(path: string, target: string, content: NewContent, host: DraftHost) {
    this.path = path;
    this.#target = target;
    this.#new = content;
    this.#host = host;
  }

  /**
   * Replaces the target atomically, so that no reader sees a partial file. Falls back to writing in
   * place if the target cannot be renamed over.
   */
  async replaceTarget(): Promise<void> {
    const draft = await stat(this.path);
    const existing = await statOf(this.#target);
    const { owner } = this.#new;
    const hasSameOwner = draft.uid === existing?.uid && draft.gid === existing.gid;
    const isOwned = existing === undefined || owner !== undefined || hasSameOwner;
    try {
      // Rename only if the draft already has the right owner. It may not, because only root can
      // chown a file to another user.
      if (isOwned) {
        await rename(this.path, this.#target);
        return await syncDir(dirname(this.#target));
      }
    } catch (cause) {
      if (!isDirRefusal(cause)) throw cause;
      if (existing === undefined)
        throw new TserfError(
          'MISCONFIGURED',
          `this agent has no permission to create files in ${dirname(this.#target)}`,
          { cause },
        );
    }
    const hasSameAccess = draft.mode === existing?.mode && (owner === undefined || hasSameOwner);
    if (this.#new.isSecret && !hasSameAccess)
      throw new TserfError(
        'MISCONFIGURED',
        `${this.#target} can only be overwritten in place, so first change its mode and owner to the ones requested for the secret`,
      );
    const file = await open(this.#target, 'r+');
    try {
      if (owner !== undefined) await file.chown(draft.uid, draft.gid);
      if (draft.mode !== existing?.mode) await file.chmod(draft.mode & 0o777);
      await this.#withDiskFullContext(
        dirname(this.#target),
        overwrite(this.#target, file, this.#new.content),
      );
      await file.sync();
    } finally {
      await file.close();
    }
  }

  /**
   * Deletes the draft, unless the disk hung during validation. In that case the file is left for
   * the next draft to overwrite.
   */
  async discard(): Promise<void> {
    await withDiskTimeout(this.path).then(
      () => rm(this.path, { force: true }),
      () => undefined,
    );
  }

  /**
   * Adds the target's path to system errors, which otherwise would not say which of the pushed
   * files failed.
   */
  #withDiskFullContext(dir: string, work: Promise<void>): Promise<void> {
    const nameTarget = (cause: unknown) => {
      const error = new Error(`cannot write ${this.#target}: ${systemErrorText(cause)}`, { cause });
      throw Object.assign(error, { code: errorCode(cause) });
    };
    return withDiskFullContext(dir, work.catch(nameTarget));
  }

  async #write(): Promise<this> {
    const existing = await statOf(this.#target);
    if (existing?.isFile() === false)
      throw new TserfError('MISCONFIGURED', `${this.#target} is not a file`);
    // A draft left behind by a crash may belong to another user, or be a link.
    await rm(this.path, { force: true });
    const file = await open(this.path, 'wx', 0o600).catch((cause) => {
      if (errorCode(cause) !== 'ENOENT') throw cause;
      throw new TserfError('MISCONFIGURED', `the directory ${dirname(this.path)} does not exist`);
    });
    try {
      // Set the attributes before writing, so that only users who may read the target can read the
      // content.
      await this.#setAttributes(file, existing);
      await this.#withDiskFullContext(dirname(this.path), file.writeFile(this.#new.content));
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
      // Only GNU `cp` can copy the ACL. On other systems, the file loses it.
      const copy = 'cp --attributes-only --preserve=mode,ownership "$TARGET" {}';
      // Skip `cp` if the new file should have fewer readers. It also copies the old mode, and a
      // user who opened the draft before the final chmod could read the new content.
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

/**
 * Returns the draft's file name, which includes a hash because several agents may share a
 * directory. Agents never load `.tmp-ID.NAME` as configuration (docs/reference/configuration.md).
 */
function draftName(file: string, { dir, purpose = '' }: DraftHost): string {
  return `.tmp-${sha256Of(JSON.stringify([dir, purpose, file])).slice(0, 8)}.${basename(file)}`;
}

const statOf = (path: string) => unlessMissing(stat(path));

/**
 * Overwrites a file in place. The file is extended to its new size first, so that the old content
 * survives if the disk is full.
 */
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

/**
 * Rejects if the directory is world-writable. A replaced file keeps its owner, so any user could
 * obtain the secret by creating the file, or a link in its place, before the push.
 */
async function refusePublicDir(dir: string): Promise<void> {
  if (((await statOf(dir))?.mode ?? 0) & 0o002)
    throw new TserfError(
      'MISCONFIGURED',
      `${dir} is world-writable (choose another directory for a secret)`,
    );
}

/** Rejects if the path is a dangling link. Otherwise returns the path unchanged. */
async function refuseBrokenLink(path: string): Promise<string> {
  const target = await readlink(path).catch(() => undefined);
  if (target === undefined) return path;
  throw new TserfError(
    'MISCONFIGURED',
    `${path} is a link to ${target}, which does not exist (create that file, or remove the link)`,
  );
}
