// See docs/internals/protocol/rollouts.md, "What a node acts on".

import { clipReason } from './limits.js';
import type { Rejection } from './messages.js';
import { isProven, type Statement } from './rollout-key.js';
import { compare, type Spec } from './spec.js';

/** A coordinator's statement as a node receives it. The node fills in its own name. */
export type Claim = Statement & { readonly proof: string | undefined };

/** What the node knows when it decides. */
export interface Facts {
  /** The spec that the message is about. */
  readonly spec: Spec;
  /** Why the operator's signature is not acceptable, if it is not. */
  readonly verdict?: Rejection | undefined;
  /** Whether the message's fencing token belongs to a live lease of this rollout on the resource. */
  readonly isLeased?: boolean;
  /** Whether the node has seen this rollout end. */
  readonly isFinished?: boolean;
  /** The newest committed spec for this node. */
  readonly desired?: Spec | undefined;
}

/** Decides whether a node may act on a message of a rollout. Returns undefined if it may. */
export function authorize(claim: Claim, facts: Facts): Rejection | undefined {
  const { spec, verdict, isLeased, isFinished, desired } = facts;
  if (!isProven(spec, claim, claim.proof))
    return rejected('bad-proof', `the ${claim.type} is not signed by the rollout's coordinator`);
  // Leaving a version must work even if its operator's key has been revoked in the meantime.
  const isRetreat = claim.type === 'abort' || claim.type === 'undo';
  if (verdict !== undefined && !isRetreat) return verdict;
  if (['commit', 'abort', 'migrated'].includes(claim.type)) return undefined;

  if (desired !== undefined && compare(desired, spec) > 0)
    return rejected('superseded', `a newer spec requires ${desired.version} here`);
  if (isFinished || desired?.id === spec.id) return rejected('finished', 'the rollout has ended');
  if (!isLeased) return rejected('lease-expired', "the rollout does not hold this node's lease");
  return undefined;
}

export function rejected(code: Rejection['code'], message: string): Rejection {
  return { status: 'rejected', code, message: clipReason(message) };
}
