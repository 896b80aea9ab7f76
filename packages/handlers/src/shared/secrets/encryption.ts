// The encryption format of secrets, shared by the CLI and the recipients. The age library is large,
// so it is loaded lazily.

import { createHash } from 'node:crypto';
import { TserfError } from '@tserf/agent/plugin';

/**
 * Maximum number of recipients. It limits the size of specs, because each recipient adds a hint,
 * and a rollback's spec contains five lists of hints.
 */
export const recipientsLimit = 1_000;

/** Kept small, because nodes decrypt on their main thread. */
export const secretLimitBytes = 1_024 ** 2;

const hintOf = (key: string) => createHash('sha256').update(key).digest('base64url').slice(0, 4);

/**
 * Binds a secret to its path. Otherwise, an operator with the role for another path could make the
 * nodes decrypt it into a public file.
 */
const firstLine = (path: string) => Buffer.from(`tserf secret for ${path}\n`);

/**
 * Encrypts the content for a path in the `age` format, to public keys such as `age1…`. The `hints`
 * go in the spec.
 *
 * @throws {Error} If a key is invalid, there are more than 1,000 keys, or the content exceeds 1
 *   MiB.
 */
export async function encryptSecret(path: string, content: Uint8Array, keys: readonly string[]) {
  if (content.length > secretLimitBytes)
    throw new TserfError('TOO_LARGE', 'a secret is limited to 1 MiB');
  if (keys.length > recipientsLimit)
    throw new TserfError(
      'TOO_LARGE',
      `a secret can have at most ${recipientsLimit} recipients (narrow the selection with -to)`,
    );
  const { Encrypter } = await import('age-encryption');
  const encrypter = new Encrypter();
  for (const key of keys) encrypter.addRecipient(key);
  const bytes: Uint8Array = await encrypter.encrypt(Buffer.concat([firstLine(path), content]));
  return { bytes, hints: keys.map(hintOf).join('') };
}

/**
 * Whether a secret is probably encrypted for this key. This lets nodes that are not recipients
 * refuse the spec up front, instead of making the rollout fail.
 */
export function hasHint(hints: string, key: string): boolean {
  return hints.match(/.{4}/g)?.includes(hintOf(key)) ?? false;
}

/**
 * @param key A recipient's private key, or this file's key.
 * @throws {Error} If the secret was not encrypted for this key and path.
 */
export async function decryptSecret(path: string, bytes: Uint8Array, key: string | Uint8Array) {
  const decrypter = await decrypterFor(key);
  const plain: Uint8Array = await decrypter.decrypt(bytes).catch((cause) => {
    throw new TserfError('DAMAGED', 'this node cannot decrypt the secret (push it again)', {
      cause,
    });
  });
  const line = firstLine(path);
  if (line.equals(plain.subarray(0, line.length))) return plain.subarray(line.length);
  throw new TserfError('DENIED', 'the secret was encrypted for another path');
}

/**
 * Returns the random key that encrypts this one secret, or undefined if `identity` is not a
 * recipient.
 */
export async function unwrapFileKey(bytes: Uint8Array, identity: string) {
  const decrypter = await decrypterFor(identity);
  return decrypter.decryptHeader(bytes).catch(() => undefined);
}

/**
 * Whether a file key from an untrusted source belongs to this secret. Only one key matches the
 * header's MAC.
 */
export async function isFileKeyOf(bytes: Uint8Array, fileKey: Uint8Array): Promise<boolean> {
  const decrypter = await decrypterFor(fileKey);
  return (await decrypter.decryptHeader(bytes).catch(() => undefined)) !== undefined;
}

async function decrypterFor(key: string | Uint8Array) {
  const { Decrypter } = await import('age-encryption');
  const decrypter = new Decrypter();
  decrypter.addIdentity(typeof key === 'string' ? key : { unwrapFileKey: () => key });
  return decrypter;
}
