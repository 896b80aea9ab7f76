// See docs/internals/protocol/rollouts.md, "The rollout key".

import {
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
  verify,
} from 'node:crypto';
import type { GrantType } from './messages.js';
import type { Spec } from './spec.js';

/**
 * A statement that a coordinator signs about its rollout. Admissions and steps are valid only for
 * one node and one lease.
 */
export type Statement =
  | {
      readonly type: GrantType;
      readonly node: string;
      readonly fencingToken: string;
      readonly mustOverlap?: boolean | undefined;
    }
  | { readonly type: 'preview'; readonly node: string }
  | { readonly type: 'commit' | 'abort' | 'migrated' };

/**
 * The PKCS #8 prefix that precedes the 32 bytes of an Ed25519 private key (RFC 8410, section 7).
 */
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex');

/**
 * A rollout's one-time key pair. The operator signs the public key as part of the spec, and gives
 * the private key to the coordinator.
 */
export class RolloutKey {
  /** 32 secret bytes in base64url. */
  readonly privateKey: string;
  /** The value of the spec's `rolloutKey` field. */
  readonly publicKey: string;
  readonly #key: KeyObject;

  /** @param privateKey Default: a new random key. */
  constructor(privateKey: string = randomBytes(32).toString('base64url')) {
    const der = Buffer.concat([pkcs8Prefix, Buffer.from(privateKey, 'base64url')]);
    this.#key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
    this.privateKey = privateKey;
    this.publicKey = createPublicKey(this.#key).export({ format: 'jwk' }).x ?? '';
  }

  /** Signs a statement about the rollout with this ID, and returns the proof. */
  prove(rollout: string, statement: Statement): string {
    return sign(null, encode(rollout, statement), this.#key).toString('base64url');
  }
}

/** Whether the holder of the spec's rollout key has made this statement. */
export function isProven(
  spec: Pick<Spec, 'id' | 'rolloutKey'>,
  statement: Statement,
  proof: string | undefined,
): boolean {
  if (proof === undefined) return false;
  const key = { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x: spec.rolloutKey } } as const;
  return verify(null, encode(spec.id, statement), key, Buffer.from(proof, 'base64url'));
}

function encode(rollout: string, statement: Statement): Buffer {
  const node = 'node' in statement ? [statement.node] : [];
  const lease = 'fencingToken' in statement ? [statement.fencingToken] : [];
  const terms = 'mustOverlap' in statement && statement.mustOverlap ? ['overlap'] : [];
  const fields = ['tserf-rollout', statement.type, rollout, ...node, ...lease, ...terms];
  return Buffer.from(JSON.stringify(fields));
}
