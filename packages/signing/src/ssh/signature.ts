import { createHash } from 'node:crypto';
import { isSignedBy, lacksPresence, readKey, type SshKey } from './key.js';
import { SshFormatError, SshReader, sshStrings } from './reader.js';

const magic = Buffer.from('SSHSIG');

/** A signature created by `ssh-keygen -Y sign` (OpenSSH's PROTOCOL.sshsig). */
export interface SshSignature {
  /** The key that the signature claims to be from. */
  readonly key: SshKey;
  /**
   * Whether it comes from a FIDO device that was not touched, in which case `isFor` returns false.
   */
  readonly lacksPresence: boolean;
  /** Whether this key has signed exactly this message for this namespace. */
  isFor(message: string, namespace: string): boolean;
}

/**
 * Parses the binary form of a signature from `ssh-keygen -Y sign`, without verifying it.
 *
 * @throws {SshFormatError} If it is malformed or unsupported.
 */
export function readSignature(bytes: Buffer): SshSignature {
  const reader = new SshReader(bytes);
  if (!reader.bytes(magic.length).equals(magic) || reader.uint32() !== 1)
    throw new SshFormatError('not created by ssh-keygen -Y sign');
  const key = readKey(reader.string());
  const signedFor = reader.text();
  const reserved = reader.string();
  const hash = reader.text();
  const signature = reader.string();
  reader.end();
  if (hash !== 'sha256' && hash !== 'sha512') throw new SshFormatError('unsupported hash function');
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
 * Replaces a signature's embedded key with another form of the same key, such as a certificate. The
 * key is not part of the signed data.
 *
 * @param key The key in OpenSSH's wire format.
 * @throws {SshFormatError} If the signature is truncated.
 */
export function signatureWithKey(signature: Buffer, key: Buffer): Buffer {
  const reader = new SshReader(signature);
  const header = reader.bytes(magic.length + 4);
  reader.string();
  return Buffer.concat([header, sshStrings(key), signature.subarray(reader.offset)]);
}
