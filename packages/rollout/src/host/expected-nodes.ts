// See docs/internals/protocol/rollouts.md, "Nodes that cannot be asked".

import { type InventoryNode, nodesWithPlugin, nodesWithService } from '@tserf/agent/plugin';
import type { Member, RolloutHost } from './host.js';

/** A node that is alive or expected back. If the member list has dropped it, it has no tags. */
export type ExpectedNode = InventoryNode & Member;

/** Combines the inventory with the member list. The result is sorted by name. */
export async function expectedNodes(
  host: RolloutHost,
  syncWith: readonly string[] = [],
): Promise<ExpectedNode[]> {
  const nodes = await host.inventory({ syncWith });
  return nodes
    .filter(({ name, plugins }) => plugins || !host.member(name)?.hasNoAgent)
    .map((node) => ({
      ...node,
      tags: host.member(node.name)?.tags ?? {},
      status: node.isAlive ? 'alive' : node.hasShutDown ? 'left' : 'failed',
    }));
}

/**
 * Returns the names of the nodes that may have a resource. The inventory doesn't list resources, so
 * these are the nodes with its plugin and, if it has one, its service.
 *
 * @param services The resource's service on each node that has responded.
 */
export function possibleHolders(
  nodes: readonly InventoryNode[],
  plugin: string,
  services: readonly (string | undefined)[],
): ReadonlySet<string> {
  const withPlugin = nodesWithPlugin(nodes, plugin);
  const groups = [...new Set(services)].map((service) =>
    service === undefined ? [] : nodesWithService(withPlugin, service),
  );
  // A service that no node lists yet, as before the first push of its file, rules out nobody.
  const isNarrowed = groups.length > 0 && groups.every((group) => group.length > 0);
  return new Set((isNarrowed ? groups.flat() : withPlugin).map(({ name }) => name));
}
