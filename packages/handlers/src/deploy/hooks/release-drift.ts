import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createPublicDir, readJson, replaceFile, z } from '@tserf/agent/plugin';
import { type Difference, type Files, StepError } from '@tserf/rollout';
import { unlessMissing } from '../../shared/unless-missing.js';
import { describeDamage } from '../app/file-release.js';
import { isShared } from '../app/shared-dirs.js';

/**
 * Python's bytecode cache does not count as drift. Python rewrites it whenever a source file's
 * modification time changes, which happens with every deploy.
 */
const bytecodeCache = /(^|\/)__pycache__(\/|$)/;

const expectedSchema = z.array(z.object({ path: z.string(), kind: z.string() }));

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
  /** The paths that were replaced by links. */
  readonly shared: readonly string[];
}

/**
 * Returns how a release differs from its manifest, ignoring changes made by its hooks and by
 * `shared`.
 */
export async function findDrift(
  { files, releaseDir, notesDir, shared }: InstalledRelease,
  signal: AbortSignal,
): Promise<Difference[]> {
  const text = await unlessMissing(readFile(expectedPath(notesDir), 'utf8'));
  const accepted = readJson(expectedSchema, text ?? '[]');
  // Without this list, a repair would undo the build.
  if (accepted === undefined)
    throw new StepError(
      `${expectedPath(notesDir)} is damaged: deploy the release under a new version`,
    );
  const expected = new Set(accepted.map(keyOf));
  const differences = await files.verify(releaseDir, signal);
  return differences.filter(
    (each) =>
      !expected.has(keyOf(each)) && !bytecodeCache.test(each.path) && !isShared(each.path, shared),
  );
}

/**
 * Records the current differences as intended. Call it after a hook, which may rewrite a lock file
 * or replace a directory with a link.
 */
export async function acceptDifferences(
  { files, releaseDir, notesDir }: InstalledRelease,
  signal: AbortSignal,
): Promise<void> {
  const differences = await files.verify(releaseDir, signal);
  if (differences.length === 0) return;
  await createPublicDir(notesDir);
  await replaceFile(expectedPath(notesDir), JSON.stringify(differences), 0o644);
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

function expectedPath(notesDir: string): string {
  return join(notesDir, 'changed-by-commands.json');
}
