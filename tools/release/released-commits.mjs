// The commits of `main` that count as released. See docs/internals/releasing.md.
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { root } from '../build/setup.mjs';

/** Oldest first. `samples` is the digest of the commit's samples, which never change. */
export const releases = /** @type {const} */ ([
  {
    commit: 'f5dd0d67',
    version: '0.1.0',
    samples: '17028e094d3b0c4151356eec40d4b845bfe88726530c6b092d4e1a18410fb4e6',
  },
  {
    commit: '58231df8',
    version: '0.1.0',
    samples: '970b7e8575a22ac25fd3d0afb7f96ae822f5700f9b8d76305ee182ef6e6cd867',
  },
  {
    commit: 'c8ce94a5',
    version: '0.1.0',
    samples: 'f4c03928327350eaebdbf773583cf024aba878acd221dc2c7eb58c13bff9e292',
  },
]);

export const releasedCommits = releases.map(({ commit }) => commit);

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
