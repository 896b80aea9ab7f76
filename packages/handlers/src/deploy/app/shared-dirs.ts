import { shortList } from '@tserf/agent/experimental';
import { readProgram, withArguments } from './shell-program.js';

const linkProgram = readProgram('link-shared.sh');
const copyProgram = readProgram('copy-missing.sh');

/**
 * Returns a script that replaces paths in the current directory (a release) with links to the
 * directories of the same name in `sharedDir`.
 *
 * @param use Whether the app may have written to these paths. If so, a file that `sharedDir` has
 *   with other content stays in the release, under `.tserf-replaced`.
 */
export function linkSharedScript(
  sharedDir: string,
  paths: readonly string[],
  use: 'used' | 'unused',
): string {
  return withArguments(linkProgram, [copyProgram, sharedDir, use, ...paths]);
}

/** Describes the files of a release that the output of `linkSharedScript` says were not used. */
export function describeKeptFiles(output: string): string | undefined {
  const paths = output.split('\n').flatMap((line) => /^kept (.+)/.exec(line)?.[1] ?? []);
  if (paths.length === 0) return undefined;
  return `did not replace ${shortList(paths.sort(), 3)}, because files in 'shared' are never overwritten (delete them there before a deploy, or take what a release must update out of 'shared')`;
}

/** Whether a path of a release is one of these directories, or inside one. */
export function isWithin(path: string, dirs: readonly string[]): boolean {
  return dirs.some((dir) => path === dir || path.startsWith(`${dir}/`));
}
