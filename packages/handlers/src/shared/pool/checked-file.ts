import { readFile, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fromDisk, runCommand } from '@tserf/agent/plugin';
import { replaceFile, systemErrorText } from '@tserf/core/internal';
import type { BackEnd } from './back-ends.js';
import type { PoolTarget } from './pool-keeper.js';

interface CheckedFileOptions {
  readonly path: string;
  /** A command that fails when the file is wrong. `{}` stands for the path of the file. */
  readonly check: string | undefined;
  /** A command that makes a program read the file again. */
  readonly reload: string | undefined;
}

/** A command that takes longer hangs. */
const commandLimitMs = 30_000;

/** Everybody may read a new file. */
const newFileMode = 0o644;

/**
 * A configuration file of another program. A new content is written, checked and then put into use. When the check fails, the old content
 * comes back.
 *
 * Until the program has accepted the new content, the old one is in a hidden file beside it. So an update that was interrupted, even by a
 * crash of the agent, is finished by the next `write`.
 */
export class CheckedFile {
  readonly #options: CheckedFileOptions;
  readonly #previous: string;

  constructor(options: CheckedFileOptions) {
    this.#options = options;
    // Hidden, because programs include all files of a folder by `*`.
    this.#previous = join(dirname(options.path), `.${basename(options.path)}.previous`);
  }

  /** Resolves to whether the file was changed or put into use. */
  async write(content: string, signal: AbortSignal): Promise<boolean> {
    const { path, check, reload } = this.#options;
    const current = (await textOf(path)) ?? '';
    const previous = await textOf(this.#previous);
    if (content === current && previous === undefined) return false;

    if (previous === undefined) await replace(this.#previous, current);
    if (content !== current) await replace(path, content);
    const limits = { file: path, signal, timeoutMs: commandLimitMs };
    try {
      if (check !== undefined) await runCommand(check, limits);
    } catch (error) {
      await replace(path, previous ?? current);
      await rm(this.#previous);
      throw error;
    }
    if (reload !== undefined) await runCommand(reload, limits);
    await fromDisk(path, () => rm(this.#previous));
    return true;
  }
}

/** A file that lists the servers of a pool for another program. `name` names it in the log. */
export function poolFile(
  name: string,
  contentOf: (backEnds: readonly BackEnd[]) => string,
  options: CheckedFileOptions,
): PoolTarget {
  const file = new CheckedFile(options);
  return {
    name,
    // Only failures are tried again.
    intervalMs: 10_000,
    apply: (backEnds, signal) => file.write(contentOf(backEnds), signal),
  };
}

async function textOf(path: string): Promise<string | undefined> {
  try {
    return await fromDisk(path, () => readFile(path, 'utf8'));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new Error(`cannot read ${path}: ${systemErrorText(error)}`, { cause: error });
  }
}

async function replace(path: string, content: string): Promise<void> {
  try {
    await fromDisk(path);
    await replaceFile(path, content, newFileMode);
  } catch (error) {
    throw new Error(`cannot write ${path}: ${systemErrorText(error)}`, { cause: error });
  }
}
