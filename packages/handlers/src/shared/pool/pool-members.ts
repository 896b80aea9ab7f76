import { drainedServices } from '@tserf/agent/experimental';
import { type InventoryNode, publishedPorts } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { BackEndOptions } from './back-ends.js';

/**
 * Narrows the members that match `select` to those that are meant to serve. A member that runs only
 * an app's workers never is. Without `port`, neither is one that doesn't have the service.
 */
export function poolMembers(
  selected: readonly SerfMember[],
  { service, port }: Pick<BackEndOptions, 'service' | 'port'>,
  inventory: readonly InventoryNode[],
): readonly SerfMember[] {
  if (service === undefined) return selected;
  const servicesByNode = new Map(inventory.map(({ name, services }) => [name, services]));
  return selected.filter(({ name, tags }) => {
    if (publishedPorts(tags).has(service)) return true;
    // A check or a file with the name of the service doesn't show that the node has the app.
    const apps = (servicesByNode.get(name) ?? []).filter(
      ({ version, condition }) => version !== undefined || condition === 'empty',
    );
    if (apps.some((app) => app.name === service)) return true;
    if (apps.some((app) => app.owner === service)) return false;
    const drained = drainedServices(tags);
    return port !== undefined || (drained !== 'all' && drained.includes(service));
  });
}

/** Whether the result of `poolMembers` depends on the inventory. */
export function needsInventory(
  selected: readonly SerfMember[],
  { service }: Pick<BackEndOptions, 'service'>,
): boolean {
  return service !== undefined && selected.some(({ tags }) => !publishedPorts(tags).has(service));
}
