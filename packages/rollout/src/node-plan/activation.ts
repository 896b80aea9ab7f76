// Whether a node may install or start a version. See docs/internals/protocol/rollouts.md, "What a node
// may run".
//
// Both `activationRejection` and `rejectedPrerequisite` must allow it. A rollout asks them when the node
// admits it, and fails with their text. A `converge` asks them before each attempt. It then waits without
// backoff, and their text is the status's problem.

import type { ServiceStop } from '@tserf/agent/experimental';
import { rejected } from '../protocol/authorize.js';
import { clipReason } from '../protocol/limits.js';
import type { Rejection } from '../protocol/messages.js';
import { endsStop, startedMsOf } from '../protocol/precedence.js';
import { isSame, type RolloutSpec, type Spec, type VersionSpec } from '../protocol/spec.js';
import { type Facts, installedOf } from './facts.js';

export interface Activation {
  readonly version: VersionSpec;
  /** The rollout that asks, unless the node acts on its own. */
  readonly rollout: RolloutSpec | undefined;
  /** Set if the signature of the version's spec doesn't pass now, as after a revocation. */
  readonly distrust: Rejection | undefined;
  /** Set if that spec requires something that this version of tserf doesn't know. */
  readonly unsupported: Rejection | undefined;
  /** Who has signed the stop that is in force. */
  readonly stopper: ServiceStop | undefined;
}

/**
 * Decides by the accepted specs whether this node may install or activate a version, whoever asks: a
 * rollout, reconciliation, a start, a restart or a repair. Returns undefined if it may.
 *
 * A change that fails needs no new decision, because it only restores what ran before.
 */
export function activationRejection(facts: Facts, activation: Activation): Rejection | undefined {
  const { name, command, specs, journal } = facts;
  const { version, rollout, distrust, unsupported, stopper } = activation;
  const { stop } = specs;
  if (stop !== undefined && !(rollout && endsStop(rollout, stop))) {
    const signer = stopper === undefined ? '' : ` by ${stopper.by}`;
    const text = `${name} was stopped${signer} at ${new Date(stop.atMs).toISOString()}`;
    return rejected('stopped', text);
  }
  const known = rollout === undefined ? specs.all : [...specs.all, rollout];
  if (journal.wasStopped && !known.some((spec) => spec.type === 'stop' || startedMsOf(spec))) {
    const text = `${name} was stopped, although the cluster has lost the record of that`;
    return rejected('stopped', `${text}: to start it, roll it out with -start`);
  }
  // Refusing to restart or repair what runs anyway would protect nobody, and end in an outage.
  if (!journal.wasStopped && isSame(version, installedOf(facts))) return unsupported;
  // A rollout's date is checked with each of its steps, and a stored spec's was when it arrived.
  if (distrust === undefined || distrust.code === 'clock-skew') return unsupported;
  const remedy = `repeat the "tserf ${command}" that uploaded it, with a trusted key${stop === undefined ? '' : ' and -start'}`;
  const text = `${version.version} must be rolled out again (${remedy}): ${distrust.message}`;
  return rejected('unauthorized', text);
}

/**
 * Says why a node that has nothing to serve must not start, because of a spec that it has rejected.
 * It must neither start what the others keep stopped, nor start it without its secrets.
 *
 * @param rollout The rollout that asks, which may end that stop.
 */
export function rejectedPrerequisite(
  { observed, rejected: { stop } }: Facts,
  auxiliary: RejectedVersion,
  rollout: Spec | undefined,
): string | undefined {
  if (!observed.isEmpty) return undefined;
  if (stop !== undefined && !(rollout && endsStop(rollout, stop.spec)))
    return stopOrStartText(stop);
  return auxiliary && awaitedVersionText(auxiliary);
}

export type RejectedVersion = Facts['rejected']['version'];

export function awaitedVersionText({ spec, message }: NonNullable<RejectedVersion>): string {
  return clipReason(`waiting for ${spec.resource}: it must be rolled out again: ${message}`);
}

/** The advice for nodes that may disagree about a stop, because some of them reject a signer. */
export function stopOrStartText({ message }: { readonly message: string }): string {
  return clipReason(`it must be stopped or started again: ${message}`);
}

/** An action that this node doesn't know may overrule the desired version, so the node waits. */
export function unknownActionOf({ specs }: Facts): string | undefined {
  return specs.latest?.type === 'unknown' ? specs.unsupported : undefined;
}
