// See docs/internals/protocol/rollouts.md, "Announcing downtime".

import {
  isOutOfService,
  mayGoDown,
  type ObservedAvailability,
  type Takedown,
} from '@tserf/agent/experimental';
import { obstacleOf, restarts } from '../protocol/impact.js';
import { clipReason } from '../protocol/limits.js';
import {
  asOther,
  isChanging,
  type Limits,
  mayBeRepaired,
  overlaps,
  ownOf,
  type PlanNode,
  serversOf,
} from './plan.js';

/** Describes the first of `candidates` that is going to restart with no node serving in its place. */
export function foreseeDowntime(
  limits: Limits,
  candidates: readonly PlanNode[],
  nodes: readonly PlanNode[],
): string | undefined {
  const restarting = candidates.filter((node) => restarts(node.impact) && mayHaveVisitors(node));
  for (const service of new Set(restarting.flatMap((node) => node.service ?? []))) {
    const servers = serversOf(nodes, service);
    for (const node of restarting.filter((each) => each.service === service)) {
      const gap = gapLeftBy(node, service, servers, limits);
      if (gap === undefined) continue;
      const route = gap.pool === undefined ? '' : ` through ${gap.pool}`;
      return clipReason(
        `${service} is unavailable${route} while ${node.name} restarts it, because no other node is serving it${obstacleNote(node)}`,
      );
    }
  }
  return undefined;
}

/** Returns a further sentence on why a node's versions cannot overlap, if they otherwise could. */
export function obstacleNote(node: PlanNode | undefined): string {
  const obstacle = obstacleOf(node?.impact);
  return obstacle === undefined
    ? ''
    : `. It cannot start beside the running version, because ${obstacle}`;
}

/** A pool keeps its last server even if that is drained, as in maintenance. */
function mayHaveVisitors(node: PlanNode): boolean {
  const availability = node.availability(node.service);
  if (availability === 'drained') return (node.pools(node.service) ?? []).length > 0;
  return !isOutOfService(availability);
}

function gapLeftBy(
  node: PlanNode,
  service: string,
  servers: readonly PlanNode[],
  { allowDowntime }: Limits,
): { readonly pool?: string | undefined } | undefined {
  const isDue = isChanging(node);
  function expected(other: PlanNode): ObservedAvailability | undefined {
    if (!isDue && mayBeRepaired(other, service)) return 'serving';
    if (isChanging(other)) return other.isWatched || overlaps(other) ? 'serving' : 'drained';
    return other.availability(service);
  }
  const others = {
    *[Symbol.iterator]() {
      for (const other of servers)
        if (other !== node) yield asOther(other, service, expected(other));
    },
  };
  const verdictFor = (purpose: Takedown['purpose']) =>
    mayGoDown({
      purpose,
      allowDowntime: false,
      own: ownOf(node),
      pools: node.pools(service),
      others,
    });
  if (!allowDowntime && verdictFor('restart').answer !== 'yes') return undefined;
  // Unlike a restart, maintenance has no exception for a service's only node.
  const verdict = verdictFor('maintenance');
  return verdict.answer === 'no' ? verdict : undefined;
}
