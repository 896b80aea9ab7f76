import { stat } from 'node:fs/promises';
import type { Tags } from '@tserf/core';
import {
  byCodePoint,
  errorCode,
  readTextFile,
  replaceFile,
  systemErrorText,
  withRemedy,
} from '@tserf/core/internal';
import { withDiskTimeout } from '../../system/disk.js';

/** The tags file cannot be used. The message is Serf's (protocol/agent §5.3, §17). */
export class TagsFileError extends Error {
  override readonly name = 'TagsFileError';
}

/** Tags are limited to 512 bytes, so a file this large is not a tags file. */
const sizeLimitBytes = 1024 * 1024;

/** Only the owner can read a new file, as tags may be confidential. */
const newFileMode = 0o600;

/**
 * Reads a tags file, which is a JSON object with string values. Resolves to undefined if it doesn't
 * exist yet. Rejects with a TagsFileError.
 */
export async function readTagsFile(path: string): Promise<Tags | undefined> {
  const text = await textOf(path);
  return text === undefined ? undefined : decode(text);
}

/**
 * Atomically replaces the file, in Serf's format. On failure, it rejects with a TagsFileError and
 * leaves the file unchanged.
 */
export async function writeTagsFile(path: string, tags: Tags): Promise<void> {
  try {
    // Fail fast on a hung disk, because all other tag changes, including those of plugins, wait for
    // this one.
    await withDiskTimeout(path);
    await replaceFile(path, formatTags(tags), newFileMode);
  } catch (cause) {
    const reason = `open ${path}: ${systemErrorText(cause)}`;
    throw new TagsFileError(`Failed to write tags file: ${reason}`, { cause });
  }
}

async function textOf(path: string): Promise<string | undefined> {
  try {
    const { size } = await stat(path);
    // The agent writes this file too, and a tag from a client may have any character.
    if (size <= sizeLimitBytes) return await readTextFile(path, 'none');
  } catch (cause) {
    const code = errorCode(cause);
    if (code === 'ENOENT') return undefined;
    const step = code === 'EISDIR' ? 'read' : 'open';
    const reason = `${step} ${path}: ${systemErrorText(cause)}`;
    throw unusable(`Failed to read tags file: ${reason}`, cause);
  }
  throw unusable(`Failed to read tags file: ${path} has more than ${sizeLimitBytes} bytes`);
}

function decode(text: string): Tags {
  const value = parse(text);
  if (value === null) return {};
  if (typeof value !== 'object' || Array.isArray(value))
    throw wrongKind(value, 'map[string]string');
  const entries = Object.entries(value).map(([name, tag]: [string, unknown]) => {
    if (tag !== null && typeof tag !== 'string') throw wrongKind(tag, `string: '${name}'`);
    return [name, tag ?? ''] as const;
  });
  // An assignment would not work for a tag with the name `__proto__`.
  return Object.fromEntries(entries);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    // Don't include the built-in error message, which quotes the file's contents. The file could be
    // a keyring that was specified by mistake.
    const isTorn = /end of JSON|Unterminated/.test(String(error));
    const reason = isTorn ? 'unexpected end of JSON input' : 'it is not valid JSON';
    throw unusable(`Failed to decode tags file: ${reason}`);
  }
}

function wrongKind(value: unknown, expected: string): TagsFileError {
  const name = Array.isArray(value) ? 'array' : typeof value === 'boolean' ? 'bool' : typeof value;
  return unusable(
    `Failed to decode tags file: json: cannot unmarshal ${name} into Go value of type ${expected}`,
  );
}

function unusable(message: string, cause?: unknown): TagsFileError {
  return withRemedy(
    new TagsFileError(message, { cause }),
    'the file must be readable and contain a JSON object with string values',
  );
}

/**
 * Writes JSON as Go does: sorted by bytes, indented by two spaces, with Go's escapes and no final
 * newline.
 */
export function formatTags(tags: Tags): string {
  const names = Object.keys(tags).sort(byCodePoint);
  if (names.length === 0) return '{}';
  const lines = names.map((name) => `  ${goText(name)}: ${goText(tags[name] ?? '')}`);
  return `{\n${lines.join(',\n')}\n}`;
}

function goText(text: string): string {
  return JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
