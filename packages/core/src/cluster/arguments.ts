import { nearestWord } from '../common/nearest-word.js';
import type { Tags } from '../serf/member.js';
import { decodeKeyText, KeyTextError } from '../wire/key-text.js';
import { ClusterError } from './cluster-error.js';

/**
 * Validators for arguments from the application. Past this point, a wrong type would look like an
 * engine bug and stop the node. Each one throws a ClusterError with code `BAD_OPTION`.
 */

export function textOf(value: unknown, what: string): string {
  if (typeof value === 'string') return value;
  throw badArgument(`${what} must be a string, got ${kindOf(value)}`);
}

export function textsOf(value: unknown, what: string): readonly string[] {
  if (!Array.isArray(value)) throw badArgument(`${what} must be an array, got ${kindOf(value)}`);
  return value.map((item: unknown, index) => textOf(item, `${what}[${index}]`));
}

export function booleanOf(value: unknown, what: string): boolean {
  if (typeof value === 'boolean') return value;
  throw badArgument(`${what} must be true or false, got ${kindOf(value)}`);
}

function objectOf(value: unknown, what: string): object {
  // A Map would otherwise pass as an empty object.
  if (typeof value === 'object' && value !== null && !(Symbol.iterator in value)) return value;
  throw badArgument(`${what} must be an object, got ${kindOf(value)}`);
}

export function tagsOf(value: unknown, what: string): Tags {
  const entries = Object.entries(objectOf(value, what)).map(([tag, text]: [string, unknown]) => [
    tag,
    textOf(text, `${what}.${tag}`),
  ]);
  return Object.fromEntries(entries);
}

/** Validates a payload. Serf distinguishes an empty payload from a missing one. */
export function payloadOf(value: unknown): Uint8Array | undefined {
  const bytes = borrowedPayloadOf(value);
  return bytes && new Uint8Array(bytes);
}

/** Like `payloadOf`, but without a copy, so the result must be used at once. */
export function borrowedPayloadOf(value: unknown): Uint8Array | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value === 'string') return Buffer.from(value);
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  throw badArgument(`payload must be a string, bytes or JSON data, got ${kindOf(value)}`);
}

/** Copies the bytes so that the caller can reuse its buffer. Strings are encoded as UTF-8. */
function bytesOf(value: unknown, what: string): Uint8Array {
  if (typeof value === 'string') return new TextEncoder().encode(value);
  if (!ArrayBuffer.isView(value)) {
    throw badArgument(`${what} must be a string or bytes, got ${kindOf(value)}`);
  }
  return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
}

/** Accepts a key as raw bytes or as a base64 string. */
export function keyOf(value: unknown): Uint8Array {
  if (typeof value !== 'string') return bytesOf(value, 'key');
  try {
    return decodeKeyText(value);
  } catch (cause) {
    if (!(cause instanceof KeyTextError)) throw cause;
    throw new ClusterError('BAD_KEY', cause.message, { cause });
  }
}

export function integerOf(value: unknown, [min, max]: [number, number], what: string): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) {
    return value;
  }
  const given = typeof value === 'number' ? value : kindOf(value);
  throw badArgument(`${what} must be a whole number from ${min} to ${max}, got ${given}`);
}

/** Rejects unknown keys. They are usually typos, so the error suggests the closest match. */
export function refuseUnknown(value: unknown, keys: object, what: string, prefix = ''): void {
  for (const key of Object.keys(objectOf(value, what))) {
    if (Object.hasOwn(keys, key)) continue;
    const suggestion = nearestWord(key, Object.keys(keys));
    const hint = suggestion === undefined ? '' : `, did you mean '${prefix}${suggestion}'?`;
    throw badArgument(`unknown option '${prefix}${key}'${hint}`);
  }
}

/** Describes a value by its type only, because the value may be a secret. */
function kindOf(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (Array.isArray(value)) return 'array';
  const tag = Object(value)[Symbol.toStringTag];
  return typeof value === 'object' && typeof tag === 'string' ? tag : typeof value;
}

export function badArgument(message: string, cause?: unknown): ClusterError {
  return new ClusterError('BAD_OPTION', message, { cause });
}
