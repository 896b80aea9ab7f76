// See docs/internals/protocol/rollouts.md, "What a node acts on".

import { clipReason } from './limits.js';
import type { Rejection } from './messages.js';
import { compare } from './precedence.js';
import { isProven, type Statement } from './rollout-key.js';
import { hasVersion, type Spec } from './spec.js';

/** A coordinator's statement as received by a node, which fills in its own name. */
export type Claim = Statement & { readonly proof: string | undefined };

/** What the node knows when it makes the decision. */
export interface Facts {
  /** The spec that the message is about. */
  readonly spec: Spec;
  /** Set if the operator's signature was rejected. */
  readonly verdict?: Rejection | undefined;
  /**
   * Whether the message's fencing token belongs to a live lease of this rollout on the resource.
   */
  readonly isLeased?: boolean;
  /** Whether the node has seen this rollout finish. */
  readonly isFinished?: boolean;
  /** The newest committed spec for this node. */
  readonly latest?: Spec | undefined;
}

/** Decides whether a node may act on a rollout message. Returns undefined if it may. */
export function authorize(claim: Claim, facts: Facts): Rejection | undefined {
  const { spec, verdict, isLeased, isFinished, latest } = facts;
  if (!isProven(spec, claim, claim.proof))
    return rejected('bad-proof', `the ${claim.type} is not signed by the rollout's coordinator`);
  // Allow aborting and undoing a rollout even if the operator's key has since been revoked.
  const isBackingOut = ['abort', 'revert', 'undo'].includes(claim.type);
  if (verdict !== undefined && !isBackingOut) return verdict;
  if (['commit', 'abort', 'migrated'].includes(claim.type)) return undefined;

  if (latest !== undefined && compare(latest, spec) > 0)
    return rejected('superseded', supersessionText(latest));
  if (isFinished || latest?.id === spec.id)
    return rejected('finished', 'the rollout has already finished');
  if (!isLeased) return rejected('lease-expired', "the rollout does not hold this node's lease");
  return undefined;
}

function supersessionText(newer: Spec): string {
  if (hasVersion(newer)) return `a newer spec requires ${newer.version} on this node`;
  const participles: Partial<Record<Spec['type'], string>> = {
    start: 'started',
    stop: 'stopped',
    forget: 'forgotten',
  };
  return `${newer.resource} has been ${participles[newer.type] ?? 'changed'} in the meantime`;
}

export function rejected(code: Rejection['code'], message: string): Rejection {
  return { status: 'rejected', code, message: clipReason(message) };
}

/** Whether a target that has rejected a spec would stay without it until someone intervenes. */
export function isLasting({ code }: Rejection): boolean {
  return [
    'malformed',
    'bad-proof',
    'unauthorized',
    'clock-skew',
    'stopped',
    'refused',
    'unsupported',
  ].includes(code);
}
