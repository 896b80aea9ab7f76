import { readdirSync, realpathSync, statSync } from 'node:fs';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fromDisk, type HandlerContext, replaceFile } from '@tserf/agent/plugin';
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
import { parseDestination } from './destination.js';
import type { Options } from './options.js';

type Context = Pick<HandlerContext<Options>, 'dir' | 'options' | 'operators'>;

/** Which of the files that define the operators is at this path; undefined for any other file. Only admins change them. */
export function trustFileAt(path: string, context: Context): keyof TrustFiles | undefined {
  const files = context.operators?.policy.files;
  const names = ['operators', 'revokedKeys'] as const;
  return names.find((name) => files?.[name] === join(context.options.root, path));
}

/** Whether a spec could give somebody access: it brings commands, or it can change the operators or the agent's configuration. */
export function isSensitive(
  { resource, content }: Pick<Spec, 'resource' | 'content'>,
  context: Context,
): boolean {
  if (content?.['validate'] !== undefined || content?.['reload'] !== undefined) return true;
  const destination = parseDestination(resource);
  if (typeof destination === 'string') return false;
  const paths = destination.type === 'files' ? destination.paths : [destination.dir];
  const places = accessPaths(context);
  return paths.some((path) => touches(path, places, context));
}

/**
 * Rejects if a symbolic link leads a file of a push to something that its resource hides. Roles, stamps and the rule for expired signers go
 * by that name.
 */
export async function refuseAliases(
  resource: string,
  paths: readonly string[],
  context: Context,
): Promise<void> {
  if (trustFileAt(resource, context)) return;
  const trustFiles = trustPaths(context).map(resolved);
  for (const path of paths) {
    const file = join(context.options.root, path);
    // `resolved` would block the agent on a dead disk.
    await fromDisk(file);
    if (trustFiles.includes(resolved(file)))
      throw new Error(`${path} says who the operators are: change it with "tserf operators"`);
  }
  if (isSensitive({ resource }, context)) return;
  const places = accessPaths(context);
  const linked = paths.find((path) => touches(path, places, context));
  if (linked !== undefined)
    throw new Error(`${linked} leads to the configuration of the agent: push it on its own`);
}

/** Whether a file or directory is inside one of these places, or contains one. */
function touches(path: string, places: readonly string[], { options }: Context): boolean {
  const file = join(options.root, path);
  const isInside = (inner: string, outer: string) => join(inner, '/').startsWith(join(outer, '/'));
  return [resolved(file), join(resolved(dirname(file)), basename(file))].some((each) =>
    places.some((place) => isInside(each, place) || isInside(place, each)),
  );
}

/** The files and directories that decide who has access, without symbolic links. */
function accessPaths(context: Context): string[] {
  const configPaths = context.operators?.policy.configPaths ?? [];
  return [...trustPaths(context), ...configPaths, ...configPaths.flatMap(linksIn)].map(resolved);
}

function trustPaths({ operators }: Context): string[] {
  const files = operators?.policy.files;
  return [files?.operators, files?.revokedKeys].flatMap((each) => each || []);
}

function linksIn(dir: string): string[] {
  if (!statSync(dir, { throwIfNoEntry: false })?.isDirectory()) return [];
  return readdirSync(dir, { withFileTypes: true })
    .filter((entry) => entry.isSymbolicLink())
    .map(({ name }) => join(dir, name));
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
  for (const file of trustPaths(context)) {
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

/** The path without symbolic links, as far as it exists. On macOS, it also has the case that is on the disk. */
function resolved(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return path === dirname(path) ? path : join(resolved(dirname(path)), basename(path));
  }
}
