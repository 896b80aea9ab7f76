// See docs/internals/protocol/rollouts.md, "What a node may run".

import type { ServiceStop } from '@tserf/agent/experimental';
import { rejected } from './authorize.js';
import type { Rejection } from './messages.js';
import { isSame, type Version, type VersionSpec } from './spec.js';

/** What a node knows when it is about to install or activate a version. */
export interface ActivationFacts {
  /** Set if the node doesn't trust the signer of the version's spec now, or doesn't understand it. */
  readonly verdict: Rejection | undefined;
  /** The version that the node runs. A resource that is stopped runs none. */
  readonly running: Version | undefined;
  /** The stop that is in force, unless the rollout that asks ends it. */
  readonly stop: ServiceStop | undefined;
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
  { verdict, running, stop, command }: ActivationFacts,
): Rejection | undefined {
  if (stop !== undefined) return rejected('stopped', stoppedText(spec.resource, stop));
  // A rollout's date is checked with each of its steps, and a stored spec's was when it arrived.
  if (verdict === undefined || verdict.code === 'clock-skew') return undefined;
  // Refusing to restart or repair what runs anyway would protect nobody, and end in an outage.
  if (isSame(spec, running)) return undefined;
  if (verdict.code !== 'unauthorized') return verdict;
  const remedy = `"tserf ${command}" must roll out ${spec.version} again, with a trusted key`;
  return rejected('unauthorized', `${remedy}: ${verdict.message}`);
}

function stoppedText(resource: string, { by, atMs }: ServiceStop): string {
  return `${resource} was stopped by ${by} at ${new Date(atMs).toISOString()}`;
}
