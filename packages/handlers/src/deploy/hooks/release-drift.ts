import { join } from 'node:path';
import { createPublicDir } from '@tserf/agent/experimental';
import { type HandlerContext, listFormat, z } from '@tserf/agent/plugin';
import type { Difference, Files } from '@tserf/rollout';
import { describeDamage } from '../app/file-release.js';
import { isWithin } from '../app/shared-dirs.js';

/**
 * Python's bytecode cache does not count as drift. Python rewrites it whenever a source file's
 * modification time changes, which happens with every deploy.
 */
const bytecodeCache = /(^|\/)__pycache__(\/|$)/;

/**
 * A record, because without this list a repair would undo the build.
 *
 * @public Exported for the test of recorded formats.
 */
export const expectedFormat = listFormat({
  version: 1,
  kind: 'record',
  entry: z.object({ path: z.string(), kind: z.string() }),
  remedy: 'deploy the release under a new version; this warning ends when the old one is pruned',
  mode: 0o644,
});

const words: Readonly<Record<Difference['kind'], string>> = {
  missing: 'is missing',
  type: 'was replaced',
  content: 'was changed',
  mode: 'has a different mode',
};

/** An installed release, and the directory for the agent's metadata about it. */
export interface InstalledRelease {
  readonly files: Files;
  readonly releaseDir: string;
  readonly notesDir: string;
  readonly stateFile: HandlerContext['stateFile'];
  /** The paths that were replaced by links. */
  readonly shared: readonly string[];
}

/**
 * Returns how a release differs from its manifest, ignoring changes made by its hooks and by
 * `shared`.
 */
export async function findDrift(
  { files, releaseDir, notesDir, shared, stateFile }: InstalledRelease,
  signal: AbortSignal,
): Promise<Difference[]> {
  const accepted = await openExpected(stateFile, notesDir);
  const expected = new Set(accepted.value.map(keyOf));
  const differences = await files.verify(releaseDir, signal);
  return differences.filter(
    (each) =>
      !expected.has(keyOf(each)) && !bytecodeCache.test(each.path) && !isWithin(each.path, shared),
  );
}

/**
 * Records the current differences as intended. Call it after a hook, which may rewrite a lock file
 * or replace a directory with a link.
 */
export async function acceptDifferences(
  { files, releaseDir, notesDir, stateFile }: InstalledRelease,
  signal: AbortSignal,
): Promise<void> {
  const differences = await files.verify(releaseDir, signal);
  if (differences.length === 0) return;
  await createPublicDir(notesDir);
  const accepted = await openExpected(stateFile, notesDir);
  await accepted.write(differences);
}

/** Closes the state file of a release that has been removed. */
export async function forgetDifferences(
  stateFile: HandlerContext['stateFile'],
  notesDir: string,
): Promise<void> {
  (await openExpected(stateFile, notesDir)).close();
}

/**
 * Formats drift as `the release is damaged: app.js was changed, and 2 more`. Undefined if there is
 * none.
 */
export function describeDrift(differences: readonly Difference[]): string | undefined {
  return describeDamage(differences.map(({ path, kind }) => `${path} ${words[kind]}`));
}

function keyOf({ path, kind }: { readonly path: string; readonly kind: string }): string {
  return `${kind} ${path}`;
}

function openExpected(stateFile: HandlerContext['stateFile'], notesDir: string) {
  return stateFile(join(notesDir, 'changed-by-commands.json'), expectedFormat);
}
