import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { errorCode, errorText, systemErrorText } from '../../common/error-text.js';
import { readAtMost } from '../../common/read-at-most.js';
import { withRemedy } from '../../common/remedy.js';
import { decodeText } from '../../common/text.js';
import { decodeKeyText, KeyTextError } from '../../wire/key-text.js';
import { Keyring, KeyringError } from '../../wire/keyring.js';

/** The keyring file is unreadable or invalid. The message matches Serf's (protocol/agent §5.3). */
export class KeyringFileError extends Error {
  override readonly name = 'KeyringFileError';
}

export interface KeyringFile {
  /** Raw keys, primary first, without duplicates. */
  readonly keys: readonly Uint8Array[];
  /** The number of keys in the file, including duplicates, for the log. */
  readonly count: number;
}

/** Enough for thousands of keys. Anything larger can't be a keyring. */
export const keyringLimitBytes = 1024 * 1024;

/**
 * Reads a keyring file, which is a JSON array of base64 keys with the primary key first
 * (protocol/agent §18). Rejects with a KeyringFileError.
 */
export async function readKeyringFile(path: string): Promise<KeyringFile> {
  const text = await readText(path);
  try {
    const texts = decodeTexts(text);
    if (texts.length === 0) throw new KeyringFileError('Keyring file contains no keys');
    return { keys: restore(texts.map(decodeKey)), count: texts.length };
  } catch (error) {
    throw error instanceof KeyringFileError ? withRemedy(error, `it must be ${format}`) : error;
  }
}

const format = 'a JSON list of base64 keys, primary key first; generate a key with "tserf keygen"';

/** A new key would cut a member off from its cluster, so this doesn't suggest one. */
function missingRemedy(path: string): string {
  return `if this node has run before, its state is gone: restore ${dirname(resolve(path))} from a backup, or rejoin with the command that "tserf init" prints on another member. Otherwise, create the file with a JSON list of the cluster's base64 keys, primary key first`;
}

async function readText(path: string): Promise<string> {
  const { size } = await stat(path).catch((cause: unknown) => {
    const error = new KeyringFileError(`stat ${path}: ${systemErrorText(cause)}`, { cause });
    throw errorCode(cause) === 'ENOENT' ? withRemedy(error, missingRemedy(path)) : error;
  });
  if (size > keyringLimitBytes) {
    throw new KeyringFileError(
      `Failed to read keyring file: ${path} is ${size} bytes, over the limit of ${keyringLimitBytes}`,
    );
  }
  const bytes = await readAtMost(createReadStream(path), keyringLimitBytes).catch(
    (cause: unknown) => {
      const step = errorCode(cause) === 'EISDIR' ? 'read' : 'open';
      const reason = `${step} ${path}: ${systemErrorText(cause)}`;
      throw withRemedy(
        new KeyringFileError(`Failed to read keyring file: ${reason}`, { cause }),
        'it must be a file that this user can read',
      );
    },
  );
  // A pipe has no size.
  if (bytes === undefined)
    throw new KeyringFileError(
      `Failed to read keyring file: ${path} is over the limit of ${keyringLimitBytes} bytes`,
    );
  try {
    return decodeText(bytes);
  } catch (cause) {
    throw new KeyringFileError(`Failed to decode keyring file: ${errorText(cause)}`, { cause });
  }
}

function decodeTexts(json: string): string[] {
  const value = parse(json);
  if (value === null) return [];
  if (!Array.isArray(value)) throw typeMismatch(value, '[]string');
  return value.map((text: unknown) => {
    if (typeof text !== 'string') throw typeMismatch(text, 'string');
    return text;
  });
}

function parse(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (error) {
    // The parser's error may quote a key, so it isn't attached as the cause.
    const isTruncated = /end of JSON|Unterminated/.test(String(error));
    const reason = isTruncated
      ? 'unexpected end of JSON input'
      : `line ${firstInvalidLine(json)} is not part of a JSON list of keys`;
    throw new KeyringFileError(`Failed to decode keyring file: ${reason}`);
  }
}

/** Returns the number of the first line that isn't valid as part of an array of strings. */
function firstInvalidLine(json: string): number {
  const [valid = ''] = /^\s*\[?(?:\s*"[^"\n]*"\s*,?)*\s*/.exec(json) ?? [];
  return valid.split('\n').length;
}

function typeMismatch(value: unknown, expected: string): KeyringFileError {
  const kind = typeof value === 'boolean' ? 'bool' : Array.isArray(value) ? 'array' : typeof value;
  return new KeyringFileError(
    `Failed to decode keyring file: json: cannot unmarshal ${kind} into Go value of type ${expected}`,
  );
}

function decodeKey(text: string): Uint8Array {
  try {
    return decodeKeyText(text);
  } catch (cause) {
    if (!(cause instanceof KeyTextError)) throw cause;
    throw new KeyringFileError(`Failed to decode key from keyring: ${cause.message}`, { cause });
  }
}

function restore(keys: readonly Uint8Array[]): readonly Uint8Array[] {
  if (keys[0]?.length === 0) {
    throw new KeyringFileError('Failed to restore keyring: empty primary key not allowed');
  }
  try {
    return new Keyring(keys, keys[0]).keys;
  } catch (cause) {
    if (!(cause instanceof KeyringError)) throw cause;
    throw new KeyringFileError(`Failed to restore keyring: ${cause.message}`, { cause });
  }
}
