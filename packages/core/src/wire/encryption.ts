import {
  type CipherGCM,
  type CipherGCMTypes,
  createCipheriv,
  createDecipheriv,
  randomFillSync,
} from 'node:crypto';
import { DecodeError } from './decode-error.js';
import type { Keyring } from './keyring.js';

/* AES-GCM in memberlist's layout (protocol/wire §8): version, nonce, ciphertext, tag. */

const nonceBytes = 12;
const tagBytes = 16;
/** The encryption version that tserf writes, which uses no padding. */
const ownVersion = 1;
/** The overhead of encryption. */
export const sealOverheadBytes = 1 + nonceBytes + tagBytes;
const blockBytes = 16;
/** The minimum payload size for each version. Version 0 is padded to at least one block. */
const minPayloadBytes: readonly number[] = [sealOverheadBytes + blockBytes, sealOverheadBytes];

/**
 * Size of the pieces in which large messages are encrypted. With larger buffers, page faults cost
 * more than the encryption itself.
 */
const pieceBytes = 256 * 1_024;

/** Nonces are generated in bulk, which is much faster than one at a time. */
const nonces = new Uint8Array(nonceBytes * 256);
let nonceAt = nonces.length;

/**
 * Encrypts `plain` with the primary key and writes the payload to `target` at offset `at`.
 * `authenticated` is additional authenticated data, which isn't sent but must match on the
 * receiver.
 */
export function sealInto(
  target: Uint8Array,
  at: number,
  plain: Uint8Array,
  keyring: Keyring,
  authenticated: Uint8Array,
): void {
  const nonce = nextNonce();
  const cipher = openCipher(plain.length, keyring, nonce, authenticated);
  target[at] = ownVersion;
  target.set(nonce, at + 1);
  const contentAt = at + 1 + nonceBytes;
  target.set(cipher.update(plain), contentAt);
  cipher.final();
  target.set(cipher.getAuthTag(), contentAt + plain.length);
}

/**
 * Like `sealInto` for the concatenation of `parts`, but encrypts lazily and yields the payload in
 * new buffers of bounded size.
 */
export function* sealedPieces(
  parts: readonly Uint8Array[],
  keyring: Keyring,
  authenticated: Uint8Array,
): Generator<Uint8Array> {
  const nonce = nextNonce();
  const cipher = openCipher(lengthOf(parts), keyring, nonce, authenticated);
  yield Uint8Array.of(ownVersion, ...nonce);
  for (const part of parts) {
    for (let at = 0; at < part.length; at += pieceBytes)
      yield cipher.update(part.subarray(at, at + pieceBytes));
  }
  cipher.final();
  yield cipher.getAuthTag();
}

/** The total length of all parts. */
export function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}

function openCipher(
  plainBytes: number,
  { primary: key }: Keyring,
  nonce: Uint8Array,
  authenticated: Uint8Array,
): CipherGCM {
  if (key === undefined) throw new Error('encryption requires a key');
  if (plainBytes === 0)
    throw new RangeError('cannot encrypt an empty message, because it would crash Serf agents');
  const cipher = createCipheriv(algorithm(key), key, nonce);
  if (authenticated.length > 0) cipher.setAAD(authenticated);
  return cipher;
}

/**
 * Decrypts a payload of either version with the first key that works. Throws WRONG_KEY if none
 * does, or BAD_ENCRYPTION if the payload is malformed.
 */
export function openSealed(
  payload: Uint8Array,
  keyring: Keyring,
  authenticated: Uint8Array,
): Uint8Array {
  const version = payload[0];
  const minBytes = version === undefined ? undefined : minPayloadBytes[version];
  if (minBytes === undefined) {
    throw new DecodeError('BAD_ENCRYPTION', `unknown encryption version ${version ?? 'none'}`);
  }
  if (payload.length < minBytes) {
    throw new DecodeError('BAD_ENCRYPTION', `encrypted message too short: ${payload.length} bytes`);
  }
  const plain = keyring.firstThatOpens((key) => openWith(key, payload, authenticated));
  if (plain === undefined) {
    throw new DecodeError('WRONG_KEY', 'no installed key could decrypt the message');
  }
  return version === 0 ? withoutPadding(plain) : plain;
}

function openWith(
  key: Uint8Array,
  payload: Uint8Array,
  authenticated: Uint8Array,
): Uint8Array | undefined {
  const contentAt = 1 + nonceBytes;
  const tagAt = payload.length - tagBytes;
  const nonce = payload.subarray(1, contentAt);
  const decipher = createDecipheriv(algorithm(key), key, nonce, { authTagLength: tagBytes });
  if (authenticated.length > 0) decipher.setAAD(authenticated);
  decipher.setAuthTag(payload.subarray(tagAt));
  const plain = decipher.update(payload.subarray(contentAt, tagAt));
  try {
    decipher.final();
  } catch {
    return undefined; // a wrong key is indistinguishable from tampering
  }
  return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
}

/**
 * Strips the padding, whose length is given by the last byte. Serf does not validate that byte and
 * can crash (protocol/wire §16 W1).
 */
function withoutPadding(plain: Uint8Array): Uint8Array {
  const padding = plain[plain.length - 1] ?? 0;
  if (padding < 1 || padding > blockBytes || padding > plain.length) {
    throw new DecodeError('BAD_ENCRYPTION', `invalid padding of ${padding} bytes`);
  }
  return plain.subarray(0, plain.length - padding);
}

function algorithm(key: Uint8Array): CipherGCMTypes {
  if (key.length === 16) return 'aes-128-gcm';
  return key.length === 24 ? 'aes-192-gcm' : 'aes-256-gcm';
}

function nextNonce(): Uint8Array {
  if (nonceAt === nonces.length) {
    randomFillSync(nonces);
    nonceAt = 0;
  }
  nonceAt += nonceBytes;
  return nonces.subarray(nonceAt - nonceBytes, nonceAt);
}
