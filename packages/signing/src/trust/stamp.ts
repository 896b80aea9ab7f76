import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { readTrustFiles, type TrustFiles } from './trust-files.js';

/**
 * The trailing comment in the `operators` and `revoked_keys` files: `# tserf: signed at TIME HASH`.
 * It is copied with the file, so that no node replaces the file with an older one. Like the rest of
 * the file, it proves nothing to other nodes.
 */
export interface Stamp {
  /** Whether the content came from a signed command or from a manual edit on a node. */
  readonly origin: 'signed' | 'edited';
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  /** False if the file has been edited since it was stamped. */
  readonly isIntact: boolean;
}

// Only a line feed ends a line here, as in the parser. The `m` flag would also match at other line
// terminators, so removing a stamp could turn the rest of a comment into a key.
const stampLine = /(?<=^|\n)# tserf: (signed|edited) at (\S+) ?(\S*)/g;
const preconditionLine = /(?<=^|\n)# tserf: unless changed after (\S+)/;
const ownLines = /(?<=^|\n)# tserf: (signed at|edited at|unless changed after) [^\n]*\n?/g;

/** Returns the stamp of a file's contents, or undefined if there is none. */
export function readStamp(text: string): Stamp | undefined {
  const [, origin, time = '', hash] = [...text.matchAll(stampLine)].at(-1) ?? [];
  const atMs = Date.parse(time);
  if (Number.isNaN(atMs)) return undefined;
  // The hash covers a byte order mark, which decoding the file removes.
  const isIntact = hash === hashOf(text) || hash === hashOf(`\ufeff${text}`);
  return { origin: origin as Stamp['origin'], atMs, isIntact };
}

/** Replaces the stamp in `text`, and removes any precondition. */
export function withStamp(text: string, origin: Stamp['origin'], atMs: number): string {
  return `${withoutStamps(text)}# tserf: ${origin} at ${new Date(atMs).toISOString()} ${hashOf(text)}\n`;
}

/** Returns `text` without its stamp and precondition. A non-empty result ends with a newline. */
export function withoutStamps(text: string): string {
  const rest = text.replace(ownLines, '');
  return rest === '' || rest.endsWith('\n') ? rest : `${rest}\n`;
}

/**
 * Marks a new file as an edit of the one signed at `basisMs`. Nodes that have a later version
 * reject it, so concurrent changes are not lost.
 */
export function withPrecondition(text: string, basisMs: number): string {
  return `${withoutStamps(text)}# tserf: unless changed after ${new Date(basisMs).toISOString()}\n`;
}

/** Returns the `basisMs` set by {@link withPrecondition}, or undefined if there is none. */
export function preconditionOf(text: string): number | undefined {
  const basisMs = Date.parse(preconditionLine.exec(text)?.[1] ?? '');
  return Number.isNaN(basisMs) ? undefined : basisMs;
}

/**
 * Reads the trust files for copying to another node. A manually edited file is stamped with its
 * modification time, which would otherwise be lost in the copy.
 *
 * @throws {Error} If a file is unreadable or world-writable.
 */
export async function readStampedFiles(paths: TrustFiles): Promise<TrustFiles> {
  const { operators, revokedKeys = '' } = await readTrustFiles(paths);
  return {
    operators: await stamped(operators, paths.operators),
    revokedKeys: paths.revokedKeys && (await stamped(revokedKeys, paths.revokedKeys)),
  };
}

async function stamped(text: string, path: string): Promise<string> {
  const stamp = readStamp(text);
  if (stamp?.isIntact) return text;
  const { mtimeMs } = await stat(path);
  return withStamp(text, 'edited', Math.max(Math.min(mtimeMs, Date.now()), stamp?.atMs ?? 0));
}

function hashOf(text: string): string {
  return createHash('sha256').update(withoutStamps(text)).digest('hex').slice(0, 16);
}
