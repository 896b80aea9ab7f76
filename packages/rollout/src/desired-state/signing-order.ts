// See docs/internals/protocol/rollouts.md, "Postdated specs".

import { commandLifetimeMs } from '@tserf/signing';
import type { RolloutHost } from '../host/host.js';
import type { Draft } from '../protocol/requests.js';
import { overridesLimit, type Spec } from '../protocol/spec.js';
import type { SpecStore } from './spec-store.js';

/**
 * Returns what a signer needs to make its spec the newest.
 *
 * @param reported The `postdatedSpecs` of other members. This node may have rejected those specs.
 */
export function signingOrder(
  host: RolloutHost,
  store: SpecStore,
  resource: string,
  reported: Spec['overrides'],
): Pick<Draft, 'earliestMs' | 'overrides'> {
  const overrides = postdatedSpecs(host, store, resource, reported);
  const timesMs = store
    .allOf(resource)
    .filter((spec) => !overrides?.some(({ id }) => id === spec.id))
    .map(({ atMs }) => atMs);
  return { earliestMs: Math.max(0, ...timesMs) + 1, overrides };
}

/** Lists the specs that are dated too far ahead for a signer to wait. Undefined if there are none. */
export function postdatedSpecs(
  host: RolloutHost,
  store: SpecStore,
  resource: string,
  reported: Spec['overrides'] = [],
): Spec['overrides'] {
  // An unsigned spec simply takes a later timestamp.
  if (host.operators === undefined) return undefined;
  const nowMs = host.clockMs();
  const isAhead = ({ atMs }: Pick<Spec, 'atMs'>) => atMs > nowMs + commandLifetimeMs;
  const stored = store.allOf(resource);
  const carried = stored.flatMap(({ overrides }) => overrides ?? []);
  const all = [
    ...stored.filter(isAhead),
    // The signer's clock may be behind this node's.
    ...carried.filter(({ atMs }) => atMs > nowMs - commandLifetimeMs),
    // These are no longer stored here, but a member that is down may still have them.
    ...store.originals.specs(resource).filter(isAhead),
    ...reported.filter(isAhead),
  ];
  // The first entry counts, so that a member can't change the date of a spec that this node knows.
  const seen = new Set<string>();
  const unique = all.filter(({ id }) => !seen.has(id) && seen.add(id)).slice(0, overridesLimit);
  return unique.length > 0 ? unique.map(({ id, atMs }) => ({ id, atMs })) : undefined;
}
