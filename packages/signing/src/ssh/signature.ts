import { createHash } from 'node:crypto';
import { isSignedBy, lacksPresence, readKey, type SshKey } from './key.js';
import { SshFormatError, SshReader, sshStrings } from './reader.js';

const magic = Buffer.from('SSHSIG');

/** What `ssh-keygen -Y sign` makes (PROTOCOL.sshsig of OpenSSH). */
export interface SshSignature {
  /** The key that the signature claims to be from. */
  readonly key: SshKey;
  /** It is from a FIDO device that was not touched, so `isFor` is false. */
  readonly lacksPresence: boolean;
  /** Whether this key has signed exactly this message for this namespace. */
  isFor(message: string, namespace: string): boolean;
}

/** @throws {SshFormatError} */
export function readSignature(bytes: Buffer): SshSignature {
  const reader = new SshReader(bytes);
  if (!reader.bytes(magic.length).equals(magic) || reader.uint32() !== 1)
    throw new SshFormatError('it is not from ssh-keygen -Y sign');
  const key = readKey(reader.string());
  const signedFor = reader.text();
  const reserved = reader.string();
  const hash = reader.text();
  const signature = reader.string();
  reader.end();
  if (hash !== 'sha256' && hash !== 'sha512')
    throw new SshFormatError('its hash function is unknown');
  return {
    key,
    lacksPresence: lacksPresence(key, signature),
    isFor(message, namespace) {
      const digest = createHash(hash).update(message).digest();
      const signed = Buffer.concat([magic, sshStrings(namespace, reserved, hash, digest)]);
      return signedFor === namespace && isSignedBy(key, signed, signature);
    },
  };
}

/**
 * Makes a signature name another form of its key, such as a certificate. The key is not part of what is signed.
 *
 * @param key In the binary form of OpenSSH.
 * @throws {SshFormatError}
 */
export function signatureWithKey(signature: Buffer, key: Buffer): Buffer {
  const reader = new SshReader(signature);
  const header = reader.bytes(magic.length + 4);
  reader.string();
  return Buffer.concat([header, sshStrings(key), signature.subarray(reader.offset)]);
}
