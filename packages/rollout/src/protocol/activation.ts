// See docs/internals/protocol/rollouts.md, "What a node may run".

import type { ServiceStop } from '@tserf/agent/experimental';
import { rejected } from './authorize.js';
import { clipReason } from './limits.js';
import type { Rejection } from './messages.js';
import { isSame, type Version, type VersionSpec } from './spec.js';

/** What a node knows when it is about to install or activate a version. */
export interface ActivationFacts {
  /** Set if the signature of the version's spec doesn't pass now. */
  readonly distrust: Rejection | undefined;
  /** Set if that spec requires something that this version of tserf doesn't know. */
  readonly unsupported: Rejection | undefined;
  /** The version that the node runs. A resource that is stopped runs none. */
  readonly running: Version | undefined;
  /** The stop that is in force, if any. */
  readonly stop: ServiceStop | undefined;
  /** Whether it is a rollout that asks, and its spec ends that stop. */
  readonly endsStop: boolean;
  /** Whether the node has been stopped by a spec that it no longer has, and nothing has ended that. */
  readonly hasLostStop: boolean;
  /** The command that rolls the resource out, as in `tserf COMMAND`. */
  readonly command: string;
}

/**
 * Decides whether this node may install or activate a version, whoever asks: a rollout,
 * reconciliation, a start, a restart or a repair. Returns undefined if it may.
 *
 * A change that fails needs no new decision, because it only restores what ran before.
 */
export function activationRejection(
  spec: VersionSpec,
  { distrust, unsupported, running, stop, endsStop, hasLostStop, command }: ActivationFacts,
): Rejection | undefined {
  if (stop !== undefined && !endsStop) return rejected('stopped', stoppedText(spec.resource, stop));
  if (hasLostStop) {
    const text = `${spec.resource} was stopped, although the cluster has lost the record of that`;
    return rejected('stopped', `${text}: to start it, roll it out with -start`);
  }
  // Refusing to restart or repair what runs anyway would protect nobody, and end in an outage.
  if (isSame(spec, running)) return unsupported;
  // A rollout's date is checked with each of its steps, and a stored spec's was when it arrived.
  if (distrust === undefined || distrust.code === 'clock-skew') return unsupported;
  const remedy = `repeat the "tserf ${command}" that uploaded it, with a trusted key${stop === undefined ? '' : ' and -start'}`;
  const text = `${spec.version} must be rolled out again (${remedy}): ${distrust.message}`;
  return rejected('unauthorized', text);
}

/** The advice for nodes that may disagree about a stop, because some of them reject a signer. */
export function stopOrStartText({ message }: { readonly message: string }): string {
  return clipReason(`it must be stopped or started again: ${message}`);
}

function stoppedText(resource: string, { by, atMs }: ServiceStop): string {
  return `${resource} was stopped by ${by} at ${new Date(atMs).toISOString()}`;
}
