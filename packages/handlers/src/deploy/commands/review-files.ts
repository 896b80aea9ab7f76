import { isMarkedScript, shortList } from '@tserf/agent/experimental';
import type { FileEntry, FileSet } from '@tserf/rollout/commands';
import { describeSecret } from '../../shared/secret-files.js';
import { findLocalData } from './local-data.js';

/** Keys, env files and scripts are small, so larger files are not read a second time. */
const reviewedLimitBytes = 64 * 1_024;

const shownLimit = 10;

/** Dependencies and tests are full of sample keys, and of scripts that never run on a server. */
const skippedDir =
  /(^|\/)(node_modules|vendor|site-packages|gems|tests?|__tests__|spec|fixtures|testdata)\//;

export interface FilesReview {
  /** Why the release must not be sent, and what to do. */
  readonly refusal: string | undefined;
  readonly warnings: readonly string[];
}

/**
 * Finds the files of a release that would leak a secret, or cannot work on a server.
 *
 * @param dir The directory that they were read from. Undefined for an archive.
 */
export function reviewFiles(files: FileSet, dir: string | undefined): FilesReview {
  const entries = files.contents.entries.filter((entry) => entry.type === 'file');
  const refused = new Map<string, string>();
  const warnings = layoutWarnings(entries);
  const local = dir === undefined ? undefined : findLocalData(files, dir);
  if (local?.warning !== undefined) warnings.push(local.warning);
  for (const { path, mode, size, sha256 } of entries) {
    const isRead = size <= reviewedLimitBytes && !skippedDir.test(path);
    if (!isRead && !local?.found.has(path)) continue;
    const content = Buffer.concat(isRead ? sha256.map((hash) => files.read(hash)) : []);
    const start = content.toString('latin1', 0, 256);
    const credential = describeSecret(path, content);
    const secret = credential ?? local?.found.get(path);
    const problem = credential
      ? `${credential} (${secretAdvice})`
      : (secret ?? describeDefect(path, start));
    if (problem !== undefined && !files.includedByName.has(path)) refused.set(path, problem);
    else if (secret !== undefined && mode & 0o004)
      warnings.push(
        `unless the app's releases are private, every user of the nodes can read ${path}, which ${secret} (to prevent that, deploy it with mode 600)`,
      );
    else if (mode & 0o100 && isMarkedScript(start))
      warnings.push(`${path} has a byte order mark, so it cannot be executed directly`);
    else if (mode & 0o100 && /^#!.*\r\n/.test(start))
      warnings.push(`${path} has Windows line endings, so it cannot be executed directly`);
  }
  const more = warnings.splice(shownLimit).length;
  if (more > 0) warnings.push(`${more} more files have such problems`);
  return { refusal: refusalOf(refused), warnings };
}

const secretAdvice = 'releases are not encrypted: use "tserf secret set" or "tserf push -secret"';

function describeDefect(path: string, start: string): string | undefined {
  if (/(^|\/)\.tserfignore\.txt$/.test(path)) return 'has no effect (remove ".txt" from its name)';
  if (/^version https:\/\/git-lfs\.github\.com\/spec\/v1\r?\n/.test(start))
    return 'is a Git LFS pointer instead of the file (run "git lfs pull")';
  if (isMarkedScript(start) && /^.*\b(ba|da|k|z)?sh\b/.test(start.replaceAll('\0', '')))
    return 'is a shell script with a byte order mark before "#!" (save it as UTF-8 without a BOM)';
  if (/^#!.*\b(ba|da|k|z)?sh\b.*\r\n/.test(start))
    return 'is a shell script with Windows line endings (convert it to LF, and set eol=lf in .gitattributes)';
  return undefined;
}

function layoutWarnings(entries: readonly FileEntry[]): string[] {
  const warnings: string[] = [];
  const paths = entries.map(({ path }) => path);
  if (paths.length === 1 && /^[^/]+\.(tar|tar\.gz|tgz|zip)$/.test(paths[0] ?? ''))
    warnings.push(
      `the only file, ${paths[0]}, is not extracted (to deploy its contents, make it the source)`,
    );
  const windowsPath = paths.find((path) => /^[^/]+\\[^/]+$/.test(path));
  if (windowsPath !== undefined)
    warnings.push(`on the nodes, ${windowsPath} is a file name, not a path (use forward slashes)`);
  if (entries.length > 0 && entries.every(({ mode }) => (mode & 0o044) === 0))
    warnings.push(
      'only their owner can read the files, so a separate web server cannot serve them',
    );
  return warnings;
}

function refusalOf(refused: ReadonlyMap<string, string>): string | undefined {
  const paths = [...refused.keys()];
  if (paths.length === 0) return undefined;
  const others = paths.slice(shownLimit);
  return [
    'nothing was sent, because:',
    ...paths.slice(0, shownLimit).map((path) => `  ${path} ${refused.get(path)}`),
    ...(others.length > 0 ? [`  also refused: ${shortList(others, 3)}`] : []),
    `To leave a file out, list it in .tserfignore, at the top of the directory or archive. To send it anyway, add a line such as !/${paths[0]}`,
  ].join('\n');
}
