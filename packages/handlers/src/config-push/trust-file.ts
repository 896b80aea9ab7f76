import { realpathSync } from 'node:fs';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { type HandlerContext, replaceFile } from '@tserf/agent/plugin';
import { type Spec, sha256Of, signedText } from '@tserf/rollout';
import {
  commandLifetimeMs,
  parseTrust,
  preconditionOf,
  readStamp,
  readTrustFiles,
  type TrustFiles,
  verifyCommand,
  withoutStamps,
  withStamp,
} from '@tserf/signing';
import { unlessMissing } from '../shared/unless-missing.js';
import type { Options } from './options.js';

type Context = Pick<HandlerContext<Options>, 'dir' | 'options' | 'operators'>;

/** Which of the files that define the operators is at this path; undefined for any other file. Only admins change them. */
export function trustFileAt(path: string, context: Context): keyof TrustFiles | undefined {
  const files = context.operators?.policy.files;
  const names = ['operators', 'revokedKeys'] as const;
  return names.find((name) => files?.[name] === join(context.options.root, path));
}

/**
 * Whether the file at this path decides who has access: the operators, the revoked keys, or the agent's configuration, which is every file
 * in a `-config-dir`. Symbolic links are followed.
 */
export function isSensitivePath(path: string, context: Context): boolean {
  const file = join(context.options.root, path);
  const places = [file, dirname(file), dirname(resolved(file))].map(resolved);
  return accessPaths(context).some((each) => places.includes(each));
}

/** Whether a file below this directory could decide who has access. */
export function isSensitiveDirectory(dir: string, context: Context): boolean {
  const place = join(resolved(join(context.options.root, dir)), '/');
  return accessPaths(context).some((each) => join(each, '/').startsWith(place));
}

function accessPaths({ operators }: Context): string[] {
  const { files, configPaths = [] } = operators?.policy ?? {};
  const paths = [files?.operators, files?.revokedKeys, ...configPaths].flatMap(
    (each) => each || [],
  );
  return paths.map(resolved);
}

/** Rejects if the spec replaces such a file by `draft`, and this has a mistake or would lock its sender out. */
export async function checkTrustFile(spec: Spec, draft: string, context: Context): Promise<void> {
  const name = trustFileAt(spec.resource, context);
  const files = context.operators?.policy.files;
  if (name === undefined || files === undefined) return;
  const trust = parseTrust(await readTrustFiles({ ...files, [name]: draft }), files);
  const { refusal } = verifyCommand(signedText(spec.envelope.spec), trust);
  if (refusal !== undefined) throw new Error(`the new file would lock you out: ${refusal}`);
}

/**
 * The bytes to write for pushed ones: they end with the time of the spec. So a copy, such as that in an invitation, knows how new it is.
 *
 * @param file Where the file is on this node.
 * @throws {Error} If that would undo a later change. A new node knows no specs yet, and a member could give it an old one.
 */
export async function stampTrustFile(
  file: string,
  pushed: Buffer,
  { atMs, isKept }: Spec,
  context: Context,
): Promise<Buffer> {
  // The signer of a rollback has not seen the content, so the agent could bring back any key.
  if (isKept)
    throw new Error('this file is never rolled back (use "tserf operators add" or "remove")');
  const next = withStamp(`${pushed}`, 'signed', atMs);
  const present = await unlessMissing(readFile(file, 'utf8'));
  if (present === undefined || present === next) return Buffer.from(next);
  if ((await changedMs(file, present, context)) >= atMs)
    throw new Error('the file here is newer than the pushed one (to replace it, push again)');
  const stamp = readStamp(present);
  const basisMs = preconditionOf(`${pushed}`) ?? Number.POSITIVE_INFINITY;
  const isConcurrent = stamp?.origin === 'signed' && stamp.atMs > basisMs;
  if (isConcurrent && withoutStamps(present) !== withoutStamps(next))
    throw new Error('another admin has changed the file in the meantime (repeat the command)');
  return Buffer.from(next);
}

/** Remembers the files with which this node was set up, so that a later edit can be told from them. */
export async function recordInitialFiles(context: Context): Promise<void> {
  const { operators, revokedKeys } = context.operators?.policy.files ?? {};
  for (const file of [operators, revokedKeys].flatMap((each) => each || [])) {
    const record = initialRecord(file, context);
    if (await unlessMissing(stat(record))) continue;
    const text = await readFile(file, 'utf8');
    await mkdir(dirname(record), { recursive: true, mode: 0o700 });
    await replaceFile(record, sha256Of(text), 0o600);
  }
}

/**
 * When the content was last changed, in milliseconds since the epoch. A file without a stamp that the node was set up with has no age: its
 * modification time is that of the copy, and must not keep out a removal that was signed after the original.
 */
async function changedMs(file: string, text: string, context: Context): Promise<number> {
  const stamp = readStamp(text);
  if (stamp?.isIntact) return stamp.atMs;
  const initial = await unlessMissing(readFile(initialRecord(file, context), 'utf8'));
  if (stamp === undefined && initial === sha256Of(text)) return 0;
  const { mtimeMs } = await stat(file);
  // A time that a wrong clock has left would block every push.
  const isPlausible = mtimeMs < Date.now() + commandLifetimeMs;
  return Math.max(stamp?.atMs ?? 0, isPlausible ? Math.floor(mtimeMs) : 0);
}

function initialRecord(file: string, { dir }: Context): string {
  return join(dir, 'initial', sha256Of(file));
}

/** The path without symbolic links, as far as it exists. */
function resolved(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path === dirname(path) ? path : join(resolved(dirname(path)), basename(path));
  }
}
