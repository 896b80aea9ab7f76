import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { CommandError } from '@tserf/command';
import type { FileSet } from '@tserf/rollout/commands';
import { isUrl } from './download.js';

/**
 * Derives the default version from the Git checkout that contains the source. If the commit alone
 * does not identify the files, because of uncommitted changes or files that Git ignores, a prefix of
 * the manifest hash is appended.
 *
 * @throws {CommandError} If the source is not in a checkout.
 */
export async function versionFromGit(source: string): Promise<(files: FileSet) => string> {
  if (isUrl(source)) throw new CommandError('specify the version before the URL');
  const stats = await stat(source).catch(() => undefined);
  const cwd = stats?.isDirectory() ? source : dirname(source);
  const git = async (...args: string[]) =>
    (await promisify(execFile)('git', args, { cwd, maxBuffer: 2 ** 28 })).stdout.trim();
  try {
    const commit = (await git('rev-parse', '--verify', 'HEAD')).slice(0, 12);
    const status = ['status', '--porcelain', '--untracked-files=normal'];
    const isDirty = (await git('--no-optional-locks', ...status)) !== '';
    const index = stats?.isDirectory() ? await git('ls-files', '-vz', '--recurse-submodules') : '';
    return (files) => {
      const hash = files.manifest.slice(0, 8);
      if (isDirty) return `${commit}-dirty-${hash}`;
      return isTracked(files, index) ? commit : `${commit}-${hash}`;
    };
  } catch {
    const problem =
      stats === undefined ? 'does not exist' : 'is not in a Git checkout with a commit';
    throw new CommandError(`${source} ${problem}${stats ? ': specify the version before it' : ''}`);
  }
}

/**
 * Whether `git status` would notice a change to any of the files. In the output of `git ls-files
 * -vz`, files that Git was told to skip have a tag other than `H`.
 */
function isTracked({ contents }: FileSet, index: string): boolean {
  const lines = new Set(index.split('\0').filter((line) => line !== ''));
  return (
    [...lines].every((line) => line.startsWith('H ')) &&
    contents.entries.every(({ type, path }) => type === 'directory' || lines.has(`H ${path}`))
  );
}
