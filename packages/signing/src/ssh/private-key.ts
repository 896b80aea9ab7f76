import { SshFormatError, SshReader } from './reader.js';

const armor = /-----BEGIN OPENSSH PRIVATE KEY-----([^-]*)-----END/;
const magic = Buffer.from('openssh-key-v1\0');

/**
 * Reads a private key in OpenSSH's own format (PROTOCOL.key).
 *
 * @returns The public key as a `.pub` line without a comment, the private part, and whether that is
 *   encrypted. Undefined for other formats.
 * @throws {SshFormatError} If the key is corrupt.
 */
export function parsePrivateKey(
  text: string,
):
  | { readonly line: string; readonly privatePart: Buffer; readonly isEncrypted: boolean }
  | undefined {
  const [, encoded] = armor.exec(text) ?? [];
  if (encoded === undefined) return undefined;
  const reader = new SshReader(Buffer.from(encoded, 'base64'));
  if (!reader.bytes(magic.length).equals(magic))
    throw new SshFormatError('the private key is corrupt');
  const cipher = reader.text();
  reader.string(); // key derivation function
  reader.string(); // its options
  reader.uint32(); // number of keys
  const key = reader.string();
  const line = `${new SshReader(key).text()} ${key.toString('base64')}`;
  return { line, privatePart: reader.string(), isEncrypted: cipher !== 'none' };
}
