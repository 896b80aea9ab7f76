import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { CommandError } from '@tserf/command';
import { isUrl } from './download.js';

/**
 * Derives the default version from the Git checkout that contains the source. With uncommitted
 * changes, the commit alone does not identify the files, so a prefix of the manifest hash is
 * appended.
 *
 * @throws {CommandError} If the source is not in a checkout.
 */
export async function versionFromGit(source: string): Promise<(manifest: string) => string> {
  if (isUrl(source)) throw new CommandError('specify the version before the URL');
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
    throw new CommandError(`${source} ${problem}${stats ? ': specify the version before it' : ''}`);
  }
}
