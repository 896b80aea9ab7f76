import { DecodeError } from './decode-error.js';

const encoder = new TextEncoder();

/** The length of a string in UTF-8 bytes. */
export function utf8Length(text: string): number {
  for (let index = 0; index < text.length; index += 1) {
    if (text.charCodeAt(index) > 0x7f) return encoder.encode(text).length;
  }
  return text.length;
}

export function utf8Bytes(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Decodes UTF-8, replacing invalid bytes with U+FFFD. */
export function utf8Text(bytes: Uint8Array): string {
  return decodeUtf8(bytes, 0, bytes.length, true);
}

/**
 * Returns the string as other members will receive it. Lone surrogates, which UTF-8 can't encode,
 * become U+FFFD.
 */
export function wellFormed(text: string): string {
  return text.replace(/\p{Surrogate}/gu, '\ufffd');
}

/** Strings up to this length are interned. */
const internedBytes = 32;
const slots = 2048;
const seen: string[] = new Array<string>(slots).fill('');
const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const lossy = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * Decodes UTF-8. Cluster messages repeat the same few names, so short ASCII strings are interned in
 * a small fixed-size cache. That is several times faster, and the strings keep their cached hash.
 * Invalid UTF-8 throws BAD_TEXT, or is replaced with U+FFFD if `lenient` is set.
 */
export function decodeUtf8(bytes: Uint8Array, start: number, end: number, lenient = false): string {
  const length = end - start;
  if (length > internedBytes) return decodeLong(bytes, start, end, lenient);
  let hash = length;
  for (let at = start; at < end; at += 1) {
    const byte = bytes[at] as number;
    if (byte > 0x7f) return decodeLong(bytes, start, end, lenient);
    hash = Math.imul(hash ^ byte, 0x0100_0193);
  }
  const slot = (hash ^ (hash >>> 15)) & (slots - 1);
  const candidate = seen[slot] as string;
  if (candidate.length === length && equalsBytes(candidate, bytes, start)) return candidate;
  let text = '';
  for (let at = start; at < end; at += 1) text += String.fromCharCode(bytes[at] as number);
  seen[slot] = text;
  return text;
}

function equalsBytes(text: string, bytes: Uint8Array, start: number): boolean {
  for (let index = 0; index < text.length; index += 1) {
    if (text.charCodeAt(index) !== bytes[start + index]) return false;
  }
  return true;
}

function decodeLong(bytes: Uint8Array, start: number, end: number, lenient: boolean): string {
  const part = bytes.subarray(start, end);
  if (lenient) return lossy.decode(part);
  try {
    return strict.decode(part);
  } catch (cause) {
    throw new DecodeError('BAD_TEXT', 'text is not valid UTF-8', { cause });
  }
}
