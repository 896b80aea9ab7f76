import { type Facts, openAdmission } from '../node-plan/facts.js';
import { isDecided } from '../node-plan/goal.js';
import { auxiliaryTitle } from '../protocol/auxiliary.js';
import { provisionalId } from '../protocol/history.js';
import { sampleOf } from '../protocol/limits.js';
import { versionOf } from '../protocol/spec.js';
import type { NodeParts } from './executors.js';

/**
 * Adds the admitted rollout to the history, unless this node has heard how it ended. Call this before
 * giving up on a rollout, because a coordinator that has died records nothing.
 */
export async function recordIfAbandoned(
  { host, history, verifier }: NodeParts,
  facts: Facts,
): Promise<void> {
  const spec = openAdmission(facts)?.spec;
  if (spec === undefined || isDecided(facts, spec)) return;
  await history.add({
    id: provisionalId(spec.id),
    resource: spec.resource,
    action: spec.type,
    version: versionOf(spec),
    title: auxiliaryTitle(host.kind, spec),
    by: await verifier.signerOf(spec),
    coordinator: 'unknown',
    beganMs: spec.atMs,
    endedMs: host.clockMs(),
    result: 'interrupted',
    reason: 'its coordinator reported no result',
    nodes: sampleOf([]),
  });
}
