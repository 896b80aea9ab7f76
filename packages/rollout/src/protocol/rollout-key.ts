// See docs/internals/protocol/rollouts.md, "The rollout key".

import {
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
  verify,
} from 'node:crypto';
import type { StepName } from './messages.js';
import type { Spec } from './spec.js';

/** What a coordinator states about its rollout. Admissions and steps are valid only on one node, and only under one lease. */
export type Statement =
  | { readonly type: 'admit' | StepName; readonly node: string; readonly fencingToken: string }
  | { readonly type: 'preview'; readonly node: string }
  | { readonly type: 'commit' | 'abort' | 'migrated' };

/** The PKCS #8 encoding of an Ed25519 private key, up to its 32 bytes (RFC 8410, section 7). */
const pkcs8Prefix = Buffer.from('302e020100300506032b657004220420', 'hex');

/** The one-time key of a rollout. The operator signs its public half into the spec, and hands the private half to the coordinator. */
export class RolloutKey {
  /** 32 bytes in base64url. It is a secret. */
  readonly privateKey: string;
  /** For the field `rolloutKey` of the spec. */
  readonly publicKey: string;
  readonly #key: KeyObject;

  /** @param privateKey Default: a new random key. */
  constructor(privateKey: string = randomBytes(32).toString('base64url')) {
    const der = Buffer.concat([pkcs8Prefix, Buffer.from(privateKey, 'base64url')]);
    this.#key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
    this.privateKey = privateKey;
    this.publicKey = createPublicKey(this.#key).export({ format: 'jwk' }).x ?? '';
  }

  /** Returns the proof of a statement about the rollout with this ID. */
  prove(rollout: string, statement: Statement): string {
    return sign(null, encode(rollout, statement), this.#key).toString('base64url');
  }
}

/** Whether the holder of the spec's rollout key has made this statement. */
export function isProven(spec: Spec, statement: Statement, proof: string | undefined): boolean {
  if (proof === undefined) return false;
  const key = { format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x: spec.rolloutKey } } as const;
  return verify(null, encode(spec.id, statement), key, Buffer.from(proof, 'base64url'));
}

function encode(rollout: string, statement: Statement): Buffer {
  const node = 'node' in statement ? [statement.node] : [];
  const lease = 'fencingToken' in statement ? [statement.fencingToken] : [];
  return Buffer.from(JSON.stringify(['tserf-rollout', statement.type, rollout, ...node, ...lease]));
}
