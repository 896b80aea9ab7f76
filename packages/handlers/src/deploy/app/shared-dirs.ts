import { readProgram, withArguments } from './shell-program.js';

const linkProgram = readProgram('link-shared.sh');
const copyProgram = readProgram('copy-missing.sh');

/**
 * Returns a script that replaces paths in the current directory (a release) with links to the
 * directories of the same name in `sharedDir`.
 */
export function linkSharedScript(sharedDir: string, paths: readonly string[]): string {
  return withArguments(linkProgram, [copyProgram, sharedDir, ...paths]);
}

/** Whether a path of a release is one of these directories, or inside one. */
export function isWithin(path: string, dirs: readonly string[]): boolean {
  return dirs.some((dir) => path === dir || path.startsWith(`${dir}/`));
}
