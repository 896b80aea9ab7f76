// How a file that a person has saved becomes text. What tserf only passes on stays bytes.

import { createReadStream } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { readAtMost } from './read-at-most.js';

/** For the files that have no lower limit of their own. A path may also name a pipe or a device. */
export const textFileLimitBytes = 64 * 1_024 ** 2;

/**
 * Where bytes that could not be decoded are an error. Comments start with `#`. `none` is for what
 * was accepted earlier, and for files that are only searched.
 */
export type TextCheck = 'all' | 'all-but-comments' | 'none';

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
  if (check === 'none' || encodingProblem(text) === undefined) return text;
  for (const [index, line] of text.split('\n').entries()) {
    const isSkipped = check === 'all-but-comments' && !line.includes('\0');
    const problem = encodingProblem(isSkipped ? withoutComment(line) : line);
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

function withoutComment(line: string): string {
  return line.replace(/("[^"]*"|(?<!\w)'[^']*')|(?<!\S)#.*/gs, '$1');
}
