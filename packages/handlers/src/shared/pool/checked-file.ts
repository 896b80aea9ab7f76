import { readFile, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fromDisk, replaceFile, runCommand, systemErrorText } from '@tserf/agent/plugin';
import { unlessMissing } from '../unless-missing.js';
import type { BackEnd } from './back-ends.js';
import type { PoolTarget } from './pool-keeper.js';

interface CheckedFile {
  readonly file: string;
  /** A command that fails when the file is wrong. `{}` stands for the path of the file. */
  readonly check?: string | undefined;
  /** A command that makes a program read the file again. */
  readonly reload?: string | undefined;
}

/** A command that takes longer hangs. */
const commandLimitMs = 30_000;

/** Everybody may read a new file. */
const newFileMode = 0o644;

/** A file that lists the servers of a pool for another program. `name` names it in the log. */
export function poolFile(
  name: string,
  file: CheckedFile,
  contentOf: (backEnds: readonly BackEnd[]) => string,
): PoolTarget {
  return {
    name,
    // Only failures are tried again.
    intervalMs: 10_000,
    apply: (backEnds, signal) => writeChecked(file, contentOf(backEnds), signal),
  };
}

/**
 * Writes a configuration file of another program, checks it and then puts it into use. When the check fails, the old content comes back.
 * Resolves to whether the file was changed or put into use.
 *
 * Until the program has accepted the new content, the old one is in a hidden file beside it. So an update that was interrupted, even by a
 * crash of the agent, is finished by the next call.
 */
export async function writeChecked(
  { file, check, reload }: CheckedFile,
  content: string,
  signal: AbortSignal,
): Promise<boolean> {
  // Hidden, because programs include all files of a directory by `*`.
  const backup = join(dirname(file), `.${basename(file)}.previous`);
  const current = (await textOf(file)) ?? '';
  const previous = await textOf(backup);
  if (content === current && previous === undefined) return false;

  if (previous === undefined) await replace(backup, current);
  if (content !== current) await replace(file, content);
  const limits = { file, signal, timeoutMs: commandLimitMs };
  try {
    if (check !== undefined) await runCommand(check, limits);
  } catch (error) {
    await replace(file, previous ?? current);
    await rm(backup);
    throw error;
  }
  if (reload !== undefined) await runCommand(reload, limits);
  await fromDisk(file, () => rm(backup));
  return true;
}

function textOf(path: string): Promise<string | undefined> {
  return unlessMissing(fromDisk(path, () => readFile(path, 'utf8'))).catch((cause) => {
    throw new Error(`cannot read ${path}: ${systemErrorText(cause)}`, { cause });
  });
}

/** Replaces a file in one step, with an error that names it. `mode` is for a new file. */
export async function replace(path: string, content: string, mode = newFileMode): Promise<void> {
  try {
    await fromDisk(path);
    await replaceFile(path, content, mode);
  } catch (error) {
    throw new Error(`cannot write ${path}: ${systemErrorText(error)}`, { cause: error });
  }
}
