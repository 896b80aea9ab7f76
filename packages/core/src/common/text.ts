// How a file that a person has saved becomes text. What tserf only passes on stays bytes.

import { createReadStream } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { readAtMost } from './read-at-most.js';

/** For the files that have no lower limit of their own. A path may also name a pipe or a device. */
export const textFileLimitBytes = 64 * 1_024 ** 2;

/**
 * Where an undecodable byte is an error. It never matters in a comment.
 *
 * - `all-but-comments`: in any line that doesn't start with `#`.
 * - `by-parser`: the caller asks `encodingProblem` about each value, since only it can tell what is
 *   a comment. A file with two encodings is still refused here.
 * - `none`: for what was accepted earlier, and for files that are only searched.
 */
export type TextCheck = 'all' | 'all-but-comments' | 'by-parser' | 'none';

/** Whether a person has just written a file, or it was accepted earlier, and must keep working. */
export type Provenance = 'submitted' | 'stored';

/** What the line break of appended UTF-8 becomes if it is read as UTF-16. */
const appendedLineEnd = /\u0a0d|[\u0a09-\u0a7e\ufffd]$/;

/** A file is not text in a supported encoding. The message never quotes it. */
export class TextError extends Error {
  override readonly name = 'TextError';
  readonly code = 'INVALID';
  readonly line: number;
  /** From {@link encodingProblem}. */
  readonly problem: string;

  constructor(line: number, problem: string) {
    super(`line ${line} ${problem}`);
    this.line = line;
    this.problem = problem;
  }
}

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, and removes the mark.
 *
 * @throws {TextError} For any other encoding, which is never guessed.
 */
export function decodeText(bytes: Uint8Array, check: TextCheck = 'all'): string {
  const text = legacyHookDecode(bytes, 'utf-8');
  if (check === 'none') return text;
  const appendedAt = bytes[0] === 0xff && bytes[1] === 0xfe ? text.search(appendedLineEnd) : -1;
  if (appendedAt >= 0) {
    const line = text.slice(0, appendedAt).split('\n').length;
    throw new TextError(line, 'is not in UTF-16, as the file began (save the file as UTF-8)');
  }
  if (encodingProblem(text) === undefined) return text;
  for (const [index, line] of text.split('\n').entries()) {
    const isSkipped =
      check === 'by-parser' || (check === 'all-but-comments' && line.startsWith('#'));
    const problem = isSkipped && !line.includes('\0') ? undefined : encodingProblem(line);
    if (problem !== undefined) throw new TextError(index + 1, problem);
  }
  return text;
}

/** Rejects with a system error, a {@link TextError} or a `RangeError`. The caller names the file. */
export async function readTextFile(path: string, check?: TextCheck): Promise<string> {
  const bytes = await readAtMost(createReadStream(path), textFileLimitBytes);
  if (bytes !== undefined) return decodeText(bytes, check);
  throw new RangeError(`it is larger than ${textFileLimitBytes / 1_024 ** 2} MiB`);
}

/** Says what shows that a text was in another encoding, in words that follow a subject. */
export function encodingProblem(text: string): string | undefined {
  if (text.includes('\0'))
    return 'has NUL bytes, as when ">>" in PowerShell appends UTF-16 (save the file as UTF-8)';
  return text.includes('\ufffd') ? 'is not UTF-8 (save the file as UTF-8)' : undefined;
}

/**
 * Whether a byte order mark hides a script's `#!` from the kernel.
 *
 * @param start The first bytes of the file, as Latin-1.
 */
export function isMarkedScript(start: string): boolean {
  return /^(\xef\xbb\xbf#!|\xff\xfe#\0!)/.test(start);
}
