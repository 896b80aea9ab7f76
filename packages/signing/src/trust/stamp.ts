import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { readTrustFiles, type TrustFiles } from './trust-files.js';

/**
 * The comment that ends the files `operators` and `revoked_keys`: `# tserf: signed at TIME HASH`. It travels with each copy, so that no
 * node replaces the file with an older one. Like the rest of the file, it proves nothing to other nodes.
 */
export interface Stamp {
  /** Whether the content comes from a signed command, or from a person with access to a node. */
  readonly origin: 'signed' | 'edited';
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  /** False if the file has been edited since it was stamped. */
  readonly isIntact: boolean;
}

// Only a line feed ends a line, as in the parser. With the flag `m`, removing a stamp could turn the rest of a comment into a key.
const stampLine = /(?<=^|\n)# tserf: (signed|edited) at (\S+) ?(\S*)/g;
const preconditionLine = /(?<=^|\n)# tserf: unless changed after (\S+)/;
const ownLines = /(?<=^|\n)# tserf: (signed at|edited at|unless changed after) [^\n]*\n?/g;

/** Undefined if the text has no stamp. */
export function readStamp(text: string): Stamp | undefined {
  const [, origin, time = '', hash] = [...text.matchAll(stampLine)].at(-1) ?? [];
  const atMs = Date.parse(time);
  if (Number.isNaN(atMs)) return undefined;
  return { origin: origin as Stamp['origin'], atMs, isIntact: hash === hashOf(text) };
}

/** Replaces the stamp of a text, and removes its precondition. */
export function withStamp(text: string, origin: Stamp['origin'], atMs: number): string {
  return `${withoutStamps(text)}# tserf: ${origin} at ${new Date(atMs).toISOString()} ${hashOf(text)}\n`;
}

/** The text without stamp and precondition. Unless it is empty, it ends with a line break. */
export function withoutStamps(text: string): string {
  const rest = text.replace(ownLines, '');
  return rest === '' || rest.endsWith('\n') ? rest : `${rest}\n`;
}

/** Marks a new file as an edit of the one signed at `basisMs`. Nodes with a later one refuse it, so no concurrent change is lost. */
export function withPrecondition(text: string, basisMs: number): string {
  return `${withoutStamps(text)}# tserf: unless changed after ${new Date(basisMs).toISOString()}\n`;
}

/** The `basisMs` of `withPrecondition`; undefined if the text has none. */
export function preconditionOf(text: string): number | undefined {
  const basisMs = Date.parse(preconditionLine.exec(text)?.[1] ?? '');
  return Number.isNaN(basisMs) ? undefined : basisMs;
}

/**
 * Reads the files to copy them to another node. One that was written by hand gets a stamp with its modification time, which the copy
 * would lose.
 *
 * @throws {Error} As `readTrustFiles` does.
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
