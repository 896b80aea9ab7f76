// The commits of `main` that count as released. See docs/internals/releasing.md.
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { root } from '../build/setup.mjs';

/** Oldest first. */
export const releasedCommits = /** @type {const} */ (['f5dd0d67', '58231df8', 'c8ce94a5']);

/**
 * Checks a commit out of this repository's history into `.cache/released`, and builds it, unless
 * that has been done.
 *
 * @param {string} commit
 * @returns {Promise<string>} The directory, which is a clone of its own.
 */
export async function buildCommit(commit) {
  const dir = join(root, '.cache/released', commit);
  const builtMarker = join(dir, '.git/built');
  if (existsSync(builtMarker)) return dir;
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const run = (/** @type {string} */ file, /** @type {string[]} */ ...args) =>
    promisify(execFile)(file, args, { cwd: dir, maxBuffer: Infinity });
  await run('git', 'clone', '--quiet', '--no-checkout', root, '.');
  await run('git', 'checkout', '--quiet', '--detach', commit);
  await run('npm', 'ci', '--ignore-scripts', '--loglevel=error');
  await run('npm', 'run', 'build');
  writeFileSync(builtMarker, '');
  return dir;
}
