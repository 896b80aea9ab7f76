import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { CommandError } from '@tserf/command';
import { isUrl } from './download.js';

/**
 * The default version of a source: the commit of the checkout that contains it. With uncommitted changes, the commit does not identify the
 * files, so the start of their manifest's hash is added.
 *
 * @throws {CommandError} If the source is not in a checkout.
 */
export async function versionFromGit(source: string): Promise<(manifest: string) => string> {
  if (isUrl(source)) throw new CommandError('give the version before the URL');
  const stats = await stat(source).catch(() => undefined);
  const cwd = stats?.isDirectory() ? source : dirname(source);
  const git = async (...args: string[]) =>
    (await promisify(execFile)('git', args, { cwd, maxBuffer: 2 ** 28 })).stdout.trim();
  try {
    const commit = (await git('rev-parse', '--verify', 'HEAD')).slice(0, 12);
    const status = ['status', '--porcelain', '--untracked-files=normal'];
    const isDirty = (await git('--no-optional-locks', ...status)) !== '';
    return (manifest) => (isDirty ? `${commit}-dirty-${manifest.slice(0, 8)}` : commit);
  } catch {
    const problem =
      stats === undefined ? 'does not exist' : 'is not in a Git checkout with a commit';
    throw new CommandError(`${source} ${problem}${stats ? ': give the version before it' : ''}`);
  }
}
