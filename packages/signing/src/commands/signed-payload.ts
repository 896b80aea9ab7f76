import { createHash } from 'node:crypto';
import { SshReader, sshStrings } from '../ssh/reader.js';
import { joinSignedText, splitSignedText } from './signed-command.js';

/** A prefix that never occurs in valid UTF-8. */
const magic = Buffer.from('\xfftserf1', 'latin1');

/** Computes the `sha256` field (in base64url) of the command for an event or query. */
export function payloadHash(payload: Uint8Array | undefined): string {
  return createHash('sha256')
    .update(payload ?? '')
    .digest('base64url');
}

/**
 * Prepends a signed command to the payload of an event or query. The signature is stored in binary,
 * because a query is limited to 1,024 bytes.
 */
export function wrapPayload(text: string, payload: Uint8Array = new Uint8Array()): Uint8Array {
  const { json, signature } = splitSignedText(text);
  return Buffer.concat([magic, sshStrings(json, signature), payload]);
}

/**
 * The inverse of {@link wrapPayload}. Returns undefined if the bytes do not start with a signed
 * command.
 */
export function unwrapPayload(
  wrapped: Uint8Array | undefined,
): { readonly text: string; readonly payload: Uint8Array | undefined } | undefined {
  if (wrapped === undefined || wrapped[0] !== magic[0]) return undefined;
  try {
    const reader = new SshReader(Buffer.from(wrapped));
    if (!reader.bytes(magic.length).equals(magic)) return undefined;
    const text = joinSignedText(reader.text(), reader.string());
    return { text, payload: reader.isAtEnd ? undefined : wrapped.subarray(reader.offset) };
  } catch {
    return undefined;
  }
}
