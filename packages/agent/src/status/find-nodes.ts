import type { InventoryNode } from './protocol.js';

/** Returns the nodes that are known to run a plugin, whether they are alive or expected back. */
export function nodesWithPlugin(nodes: readonly InventoryNode[], plugin: string): InventoryNode[] {
  return nodes.filter(({ plugins }) => plugins?.includes(plugin));
}

/** Returns the nodes on which a service is configured, including those without a release. */
export function nodesWithService(
  nodes: readonly InventoryNode[],
  service: string,
): InventoryNode[] {
  return nodes.filter(({ services }) => services.some(({ name }) => name === service));
}

/** Returns the nodes that have a release of a service, whether or not they serve it right now. */
export function nodesWithRelease(
  nodes: readonly InventoryNode[],
  service: string,
): InventoryNode[] {
  return nodes.filter(({ services }) =>
    services.some(({ name, condition }) => name === service && condition !== 'empty'),
  );
}
