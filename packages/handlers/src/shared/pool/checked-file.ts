import { readFile, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  type KeptFiles,
  readFileOnDisk,
  systemErrorText,
  unlessMissing,
  withDiskTimeout,
} from '@tserf/agent/experimental';
import { replaceFile, runCommand, TserfError } from '@tserf/agent/plugin';
import type { BackEnd } from './back-ends.js';
import type { PoolTarget } from './pool-keeper.js';

interface CheckedFile {
  readonly file: string;
  /** Gets a copy of whatever someone else has written to the file. */
  readonly kept: KeptFiles;
  /** Fails if the file is invalid. In a command, `{}` is replaced with the file's path. */
  readonly validate?: string | (() => Promise<void>) | undefined;
  /** A command that makes the service reload the file. */
  readonly reload?: string | undefined;
  /** Called before the commands. The function that it returns rejects if no reload has followed. */
  readonly expectReload?: (() => Promise<(signal: AbortSignal) => Promise<void>>) | undefined;
}

/** Starts a file that tserf has written, if its format has comments. */
export const ownFileMarker = '# Written by tserf';

/** A command that takes longer is assumed to be hung. */
const commandLimitMs = 30_000;

/** New files are world-readable. */
const newFileMode = 0o644;

/** A file that lists a pool's servers for another service. `name` identifies it in the log. */
export function poolFile(
  name: string,
  file: CheckedFile,
  contentOf: (backEnds: readonly BackEnd[]) => string,
  serversIn: (content: string) => BackEnd[],
): PoolTarget {
  return {
    name,
    // The periodic call is only needed to retry failures.
    intervalMs: 10_000,
    apply: (backEnds, signal) => writeChecked(file, contentOf(backEnds), signal),
    async listed() {
      const found = await reading(file.file, () => readFileOnDisk(file.file));
      return found === undefined ? [] : serversIn(`${found.content}`);
    },
  };
}

/**
 * Writes another service's configuration file, validates it, and reloads the service. If validation
 * fails, the old content is restored. Resolves to true if the file was changed or the service was
 * reloaded.
 *
 * The old content is kept in a hidden backup file until the service has accepted the new content.
 * This lets the next call complete an update that was interrupted, even by an agent crash.
 */
export async function writeChecked(
  { file, kept, validate, reload, expectReload }: CheckedFile,
  content: string,
  signal: AbortSignal,
): Promise<boolean> {
  // Hidden, because services often include all files in a directory with `*`.
  const backup = join(dirname(file), `.${basename(file)}.previous`);
  const found = await reading(file, () => readFileOnDisk(file));
  const current = `${found?.content ?? ''}`;
  const previous = await reading(backup, () => unlessMissing(readFile(backup, 'utf8')));
  const next = [content, previous ?? content];
  await kept.beforeChange(file, current === '' ? undefined : found, next).catch(async (error) => {
    // A node whose data directory is unusable has no records, and must still update its own file.
    if (!current.startsWith(ownFileMarker) || (await kept.written(file))) throw error;
  });
  if (content === current && previous === undefined) return false;

  if (previous === undefined) await replace(backup, current, 0o600);
  if (content !== current) await replace(file, content);
  const limits = { file, signal, timeoutMs: commandLimitMs };
  const reloaded = await expectReload?.();
  try {
    if (typeof validate !== 'string') await validate?.();
    else await runCommand(validate, { ...limits, name: 'the validation command' });
  } catch (error) {
    await replace(file, previous ?? current);
    await rm(backup);
    throw error;
  }
  if (reload !== undefined) await runCommand(reload, { ...limits, name: 'the reload command' });
  await reloaded?.(signal);
  await withDiskTimeout(file, () => rm(backup));
  return true;
}

function reading<Result>(path: string, read: () => Promise<Result>): Promise<Result> {
  return withDiskTimeout(path, read).catch((cause) => {
    throw new TserfError('FAILED', `cannot read ${path}: ${systemErrorText(cause)}`, { cause });
  });
}

/** Replaces a file atomically. Errors include the path. `mode` applies only to a new file. */
export async function replace(path: string, content: string, mode = newFileMode): Promise<void> {
  try {
    await withDiskTimeout(path);
    await replaceFile(path, content, mode);
  } catch (error) {
    throw new TserfError('FAILED', `cannot write ${path}: ${systemErrorText(error)}`, {
      cause: error,
    });
  }
}
