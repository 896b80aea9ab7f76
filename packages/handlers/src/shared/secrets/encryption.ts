// The format of secrets, for the command line and for their recipients. The large library of age is loaded on first use.

import { createHash } from 'node:crypto';

/** Each recipient adds a hint to the spec, and the spec of a rollback contains five lists of hints. */
export const recipientsLimit = 1_000;

/** A node decrypts in its main thread. */
const secretLimitBytes = 1_024 ** 2;

const hintOf = (key: string) => createHash('sha256').update(key).digest('base64url').slice(0, 4);

/** Without this line, an operator of another path could have the nodes decrypt the secret into a public file. */
const firstLine = (path: string) => Buffer.from(`tserf secret for ${path}\n`);

/**
 * Encrypts the content for a path in the `age` format, for public keys such as `age1…`. The `hints` go into the spec.
 *
 * @throws {Error} for an invalid key, more than 1,000 keys, or more than 1 MiB
 */
export async function encryptSecret(path: string, content: Uint8Array, keys: readonly string[]) {
  if (content.length > secretLimitBytes) throw new Error('a secret may have 1 MiB at most');
  if (keys.length > recipientsLimit)
    throw new Error(
      `a secret may have ${recipientsLimit} recipients at most (divide them with -to)`,
    );
  const { Encrypter } = await import('age-encryption');
  const encrypter = new Encrypter();
  for (const key of keys) encrypter.addRecipient(key);
  const bytes: Uint8Array = await encrypter.encrypt(Buffer.concat([firstLine(path), content]));
  return { bytes, hints: keys.map(hintOf).join('') };
}

/** Whether a secret is probably encrypted for this key. So other nodes can refuse the spec at once, and do not fail its rollout. */
export function hasHint(hints: string, key: string): boolean {
  return hints.match(/.{4}/g)?.includes(hintOf(key)) ?? false;
}

/**
 * @param key The private key of a recipient, or the key of this one file.
 * @throws {Error} If the secret is not for this key, or not for this path.
 */
export async function decryptSecret(path: string, bytes: Uint8Array, key: string | Uint8Array) {
  const decrypter = await decrypterFor(key);
  const plain: Uint8Array = await decrypter.decrypt(bytes).catch((cause) => {
    throw new Error('this node cannot decrypt the secret (push it again)', { cause });
  });
  const line = firstLine(path);
  if (line.equals(plain.subarray(0, line.length))) return plain.subarray(line.length);
  throw new Error('the secret was encrypted for another path');
}

/** The random key that encrypts one secret, and no other. Undefined if the private key is not that of a recipient. */
export async function unwrapFileKey(bytes: Uint8Array, identity: string) {
  const decrypter = await decrypterFor(identity);
  return decrypter.decryptHeader(bytes).catch(() => undefined);
}

/** Whether a file key from an untrusted source is that of this secret. The MAC of the header matches only one. */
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
