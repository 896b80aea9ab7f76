import { mkdir, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { unlessMissing, withDiskTimeout } from '@tserf/agent/experimental';
import { type HandlerContext, replaceFile, TserfError } from '@tserf/agent/plugin';
import { isKept, sha256Of, signedText, type VersionSpec } from '@tserf/rollout';
import {
  commandLifetimeMs,
  parseTrust,
  preconditionOf,
  readStamp,
  readTrustFiles,
  requireLasting,
  type TrustFiles,
  trustSizeProblem,
  verifyCommand,
  withoutStamps,
  withStamp,
} from '@tserf/signing';
import { physicalPath } from '../shared/physical-path.js';
import type { Options } from './options.js';

type Context = Pick<HandlerContext<Options>, 'dir' | 'options' | 'operators'>;

export const neverRolledBack =
  'this file is never rolled back (use "tserf operators add" or "remove")';

/**
 * Returns which trust file is at this path, or undefined for any other file. Only admins may change
 * trust files.
 */
export function trustFileAt(path: string, context: Context): keyof TrustFiles | undefined {
  const files = context.operators?.policy.files;
  const names = ['operators', 'revokedKeys'] as const;
  return names.find((name) => files?.[name] === join(context.options.root, path));
}

/**
 * Rejects if a symbolic link redirects a pushed file to a trust file. Roles and timestamps are
 * based on the resource name, so a link would bypass them.
 */
export async function refuseAliases(
  resource: string,
  paths: readonly string[],
  context: Context,
): Promise<void> {
  if (trustFileAt(resource, context)) return;
  const trustFiles = await Promise.all(trustPaths(context).map(physicalPath));
  for (const path of paths) {
    const file = join(context.options.root, path);
    if (trustFiles.includes(await withDiskTimeout(file, () => physicalPath(file))))
      throw new TserfError(
        'DENIED',
        `${path} defines the operators: change it with "tserf operators"`,
      );
  }
}

function trustPaths({ operators }: Context): string[] {
  const files = operators?.policy.files;
  return [files?.operators, files?.revokedKeys].flatMap((each) => each || []);
}

/**
 * Rejects if the spec replaces a trust file with a `draft` that is invalid or would lock out its
 * sender.
 */
export async function checkTrustFile(
  spec: VersionSpec,
  draft: string,
  context: Context,
): Promise<void> {
  const name = trustFileAt(spec.resource, context);
  const files = context.operators?.policy.files;
  if (name === undefined || files === undefined) return;
  const texts = await readTrustFiles({ ...files, [name]: draft });
  const problem = trustSizeProblem(texts);
  if (problem !== undefined) throw new TserfError('TOO_LARGE', problem);
  const trust = parseTrust(texts, files);
  const { refusal } = requireLasting(verifyCommand(signedText(spec.envelope.spec), trust));
  if (refusal !== undefined)
    throw new TserfError('DENIED', `the new file would lock you out: ${refusal}`);
}

/**
 * Appends the spec's timestamp to a pushed trust file, so that every copy of the file (in an
 * invitation, for example) records how recent it is.
 *
 * @param file The file's location on this node.
 * @throws {TserfError} If the push would undo a later change. This protects new nodes, which have
 *   no specs yet and would otherwise accept an old spec replayed by a member.
 */
export async function stampTrustFile(
  file: string,
  pushed: Buffer,
  spec: VersionSpec,
  context: Context,
): Promise<Buffer> {
  const { atMs, overrides = [] } = spec;
  // Refuse rollbacks. The operator who signs a rollback does not see the content, so the
  // coordinating agent could use it to restore any key.
  if (isKept(spec)) throw new TserfError('DENIED', neverRolledBack);
  const next = withStamp(`${pushed}`, 'signed', atMs);
  const existing = await unlessMissing(readFile(file, 'utf8'));
  if (existing === undefined || existing === next) return Buffer.from(next);
  const existingMs = await changedMs(file, existing, context);
  // An agent supplies `overrides`, so this node's clock must agree that the file is postdated.
  const isOverridden =
    existingMs > Date.now() + commandLifetimeMs &&
    overrides.some((each) => each.atMs === existingMs);
  if (existingMs >= atMs && !isOverridden)
    throw new TserfError(
      'CONFLICT',
      'the file on this node is newer than the pushed one (to replace it, push again)',
    );
  const stamp = readStamp(existing);
  const basisMs = preconditionOf(`${pushed}`) ?? Number.POSITIVE_INFINITY;
  const isConcurrent = stamp?.origin === 'signed' && stamp.atMs > basisMs;
  if (isConcurrent && withoutStamps(existing) !== withoutStamps(next))
    throw new TserfError(
      'CONFLICT',
      'another admin has changed the file in the meantime (run the command again)',
    );
  return Buffer.from(next);
}

/**
 * Records the hashes of the trust files that this node was set up with, so that later edits can be
 * detected.
 */
export async function recordInitialFiles(context: Context): Promise<void> {
  for (const file of trustPaths(context)) {
    const record = initialRecord(file, context);
    if (await unlessMissing(stat(record))) continue;
    const text = await readFile(file, 'utf8');
    await mkdir(dirname(record), { recursive: true, mode: 0o700 });
    await replaceFile(record, sha256Of(text), 0o600);
  }
}

/**
 * Returns when the content last changed, in milliseconds since the epoch. An unstamped file from
 * the initial setup counts as infinitely old. Its mtime only shows when it was copied to this node,
 * and must not block a key removal that was signed after the original file was written.
 */
async function changedMs(file: string, text: string, context: Context): Promise<number> {
  const stamp = readStamp(text);
  if (stamp?.isIntact) return stamp.atMs;
  const initial = await unlessMissing(readFile(initialRecord(file, context), 'utf8'));
  if (stamp === undefined && initial === sha256Of(text)) return 0;
  const { mtimeMs } = await stat(file);
  // Ignore an mtime in the future (caused by an incorrect clock), which would block every push.
  const isPlausible = mtimeMs < Date.now() + commandLifetimeMs;
  return Math.max(stamp?.atMs ?? 0, isPlausible ? Math.floor(mtimeMs) : 0);
}

function initialRecord(file: string, { dir }: Context): string {
  return join(dir, 'initial', sha256Of(file));
}
