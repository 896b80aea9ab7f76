import { existsSync, readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { expect } from 'vitest';
import { buildCommit, releasedCommits } from '../../tools/release/released-commits.mjs';
import { nfpmPath } from '../../tools/test/components.mjs';
import { withLock } from './lock.ts';
import { root } from './pages.ts';
import { run } from './processes.ts';

/* Released commits, built from the history. A test that uses them declares `needs/history`. */

/** A built clone of this repository. */
export interface Clone {
  readonly dir: string;
  readonly version: string;
  /** The path of its executable. */
  readonly tserf: string;
}

export const thisClone = cloneAt(root);

export const newestReleasedCommit = releasedCommits.reduce((_older, commit) => commit);

/** Builds a released commit, unless an earlier run has. */
export async function releasedClone(commit: (typeof releasedCommits)[number]): Promise<Clone> {
  return cloneAt(await withLock(`clone-${commit}`, () => buildCommit(commit)));
}

/**
 * Builds a released commit's server package with that commit's own script, unless an earlier run has,
 * and resolves to its path. The clone's `tserf setup` finds it there.
 */
export async function releasedPackage({ dir }: Clone, format: 'deb' | 'tar.gz'): Promise<string> {
  const kind = `${process.arch}.${format}`;
  const output = join(dir, '.cache/packages', kind);
  await withLock('released-package', async () => {
    // The checksums are written last.
    if (existsSync(join(output, 'SHA256SUMS'))) return;
    const script = join(dir, 'tools/release/package.mjs');
    const PATH = [dirname(nfpmPath ?? ''), process.env['PATH']].join(delimiter);
    const env = { PATH, TSERF_IS_BUILT: 'yes' };
    const made = await run(process.execPath, [script, kind, '--cache'], env);
    expect(made.code, made.stdout + made.stderr).toBe(0);
  });
  return join(output, `tserf-${kind}`);
}

function cloneAt(dir: string): Clone {
  const { version } = JSON.parse(readFileSync(join(dir, 'packages/cli/package.json'), 'utf8'));
  return { dir, version, tserf: join(dir, 'node_modules/.bin/tserf') };
}
