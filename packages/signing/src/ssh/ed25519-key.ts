import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
} from 'node:crypto';
import { parsePrivateKey } from './private-key.js';
import { SshFormatError, SshReader, sshStrings } from './reader.js';

const keyType = 'ssh-ed25519';
const keyBytes = 32;

/** What precedes the seed in a PKCS #8 document (RFC 8410 §7). */
const pkcs8Prefix = '302e020100300506032b657004220420';

/** An SSH key that signs as `ssh-keygen -Y sign` does, so that demos and tests need no OpenSSH. */
export class Ed25519Key {
  readonly comment: string;
  readonly #seed: Buffer;
  readonly #privateKey: KeyObject;
  readonly #point: Buffer;
  readonly #publicKey: Buffer;

  private constructor(seed: Buffer, comment: string) {
    this.comment = comment;
    this.#seed = seed;
    const key = Buffer.concat([Buffer.from(pkcs8Prefix, 'hex'), seed]);
    this.#privateKey = createPrivateKey({ key, format: 'der', type: 'pkcs8' });
    const spki = createPublicKey(this.#privateKey).export({ format: 'der', type: 'spki' });
    this.#point = spki.subarray(-keyBytes);
    this.#publicKey = sshStrings(keyType, this.#point);
  }

  static generate(): Ed25519Key {
    return new Ed25519Key(randomBytes(keyBytes), '');
  }

  /**
   * Reads the text of a private key file.
   *
   * @returns Undefined if the key has a passphrase, or another type or format.
   * @throws {SshFormatError} If the key is corrupt.
   */
  static read(text: string): Ed25519Key | undefined {
    const file = parsePrivateKey(text);
    if (file === undefined || file.isEncrypted || !file.line.startsWith(`${keyType} `))
      return undefined;
    const reader = new SshReader(file.privatePart);
    reader.bytes(8); // check numbers
    reader.string(); // type
    reader.string(); // public key
    const key = new Ed25519Key(new SshReader(reader.string()).bytes(keyBytes), reader.text());
    if (key.line !== file.line) throw new SshFormatError('the private key is corrupt');
    return key;
  }

  /** The public key, as in a `.pub` file. */
  get line(): string {
    return `${keyType} ${this.#publicKey.toString('base64')}`;
  }

  /** The binary signature (PROTOCOL.sshsig of OpenSSH). */
  sign(message: string, namespace: string): Buffer {
    const magic = Buffer.from('SSHSIG');
    const fields = sshStrings(namespace, '', 'sha512');
    const digest = createHash('sha512').update(message).digest();
    const signature = sign(
      null,
      Buffer.concat([magic, fields, sshStrings(digest)]),
      this.#privateKey,
    );
    return Buffer.concat([
      magic,
      uint32(1),
      sshStrings(this.#publicKey),
      fields,
      sshStrings(sshStrings(keyType, signature)),
    ]);
  }

  /** Returns the contents of a private key file without a passphrase (PROTOCOL.key of OpenSSH). */
  privateFile(): string {
    const check = randomBytes(4);
    const secret = Buffer.concat([this.#seed, this.#point]);
    const body = Buffer.concat([
      check,
      check,
      sshStrings(keyType, this.#point, secret, this.comment),
    ]);
    const padding = Buffer.of(1, 2, 3, 4, 5, 6, 7).subarray(0, (8 - (body.length % 8)) % 8);
    const file = Buffer.concat([
      Buffer.from('openssh-key-v1\0'),
      sshStrings('none', 'none', ''),
      uint32(1),
      sshStrings(this.#publicKey, Buffer.concat([body, padding])),
    ]);
    const lines = file.toString('base64').replace(/.{1,70}/g, '$&\n');
    const label = 'OPENSSH PRIVATE KEY';
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  }
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
