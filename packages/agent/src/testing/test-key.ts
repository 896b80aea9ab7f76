import { createHash, createPublicKey, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { sshStrings } from '@tserf/signing';

const keyType = 'ssh-ed25519';

/** A new Ed25519 key that signs as `ssh-keygen -Y sign` does, so that tests need no OpenSSH. */
export class TestKey {
  readonly #privateKey = generateKeyPairSync('ed25519').privateKey;
  /** In the format of RFC 8410, the last 32 bytes are the key itself. */
  readonly #seed = this.#privateKey.export({ format: 'der', type: 'pkcs8' }).subarray(-32);
  readonly #point = createPublicKey(this.#privateKey)
    .export({ format: 'der', type: 'spki' })
    .subarray(-32);
  readonly #publicKey = sshStrings(keyType, this.#point);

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
    const body = Buffer.concat([check, check, sshStrings(keyType, this.#point, secret, '')]);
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
