import {
  createHash,
  createHmac,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  timingSafeEqual,
} from 'node:crypto';

/**
 * Lets two nodes find out whether they have the same channel, without revealing the channel. This
 * is SPEKE (Jablon, 1996) over X25519: a Diffie-Hellman exchange whose base point is the hash of
 * the channel's secrets. Two nodes derive the same key only if their secrets are equal. Unlike a
 * plain hash of the secrets, a share cannot be used for offline guessing. It leaks only one bit:
 * whether the base point is on the curve or on its twist.
 */
export class Pairing {
  readonly #privateKey = generateKeyPairSync('x25519').privateKey;
  /** The public half of the exchange, in base64url. It is regenerated at each start. */
  readonly share: string;

  constructor(identity: string) {
    const base = createHash('sha256').update(`tserf notify channel\n${identity}`);
    this.share = this.#multiply(base.digest('base64url')).toString('base64url');
  }

  /**
   * Derives the key shared with the owner of `share`. Returns undefined for an invalid share, such
   * as a low-order point.
   */
  keyWith(share: string): PairKey | undefined {
    try {
      return new PairKey(this.#multiply(share));
    } catch {
      return undefined;
    }
  }

  #multiply(point: string): Buffer {
    const key = { kty: 'OKP', crv: 'X25519', x: point };
    const publicKey = createPublicKey({ format: 'jwk', key });
    return diffieHellman({ privateKey: this.#privateKey, publicKey });
  }
}

/** Authenticates the messages between two nodes. */
export class PairKey {
  readonly #secret: Buffer;

  constructor(secret: Buffer) {
    this.#secret = secret;
  }

  prove(fields: readonly string[]): string {
    return createHmac('sha256', this.#secret).update(JSON.stringify(fields)).digest('base64url');
  }

  verifies(proof: string, fields: readonly string[]): boolean {
    const given = Buffer.from(proof);
    const expected = Buffer.from(this.prove(fields));
    return given.length === expected.length && timingSafeEqual(given, expected);
  }
}
