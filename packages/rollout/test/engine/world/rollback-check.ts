import type { SpecOf, VersionSpec } from '../../../src/protocol/spec.js';
import type { Machine } from './machine.js';

/** A rollout that an operator has started. Its selector has only literal patterns. */
export type Started = Pick<VersionSpec, 'resource' | 'version' | 'to'>;

/**
 * Judges a rollback by what operators have asked for, without looking at the `before` of any spec.
 *
 * @param desired The versions that the coordinator had stored when it started the rollback.
 * @returns Pairs of a violated invariant and a detail.
 */
export function rollbackViolations(
  rollback: SpecOf<'rollback'>,
  {
    updates,
    desired,
    machines,
  }: {
    readonly updates: readonly Started[];
    readonly desired: readonly Pick<Started, 'to'>[];
    readonly machines: readonly Machine[];
  },
): [string, string][] {
  const { resource, version } = rollback;
  const own = updates.filter((update) => update.resource === resource);
  return machines.flatMap((machine): [string, string][] => {
    const selects = ({ to }: Pick<Started, 'to'>) =>
      Object.entries(to).every(
        ([key, value]) => (key === 'name' ? machine.name : machine.as('alive').tags[key]) === value,
      );
    const detail = `${resource} ${version} on ${machine.name}`;
    if (!selects(rollback)) {
      const isMeant = rollback.inheritsTargets && desired.some(selects);
      return isMeant ? [['a rollback without -to leaves a node out', detail]] : [];
    }
    const wasChosen = own.some((update) => update.version === version && selects(update));
    // Its tags may have been different then.
    const hasRunIt = machine.services.get(resource)?.started.includes(version);
    return wasChosen || hasRunIt ? [] : [['a rollback spreads a version to another node', detail]];
  });
}
