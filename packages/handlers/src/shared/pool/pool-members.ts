import { drainedServices, isUnderStop, newestStop } from '@tserf/agent/experimental';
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

/**
 * Returns the names of the members that a stop applies to, whether or not they have heard of it. Only
 * a live member's stop counts, because an absent one can't learn of the start.
 */
export function stoppedMembers(
  members: readonly SerfMember[],
  { service }: Pick<BackEndOptions, 'service'>,
  inventory: readonly InventoryNode[],
): ReadonlySet<string> {
  const names = new Set(members.map(({ name }) => name));
  const instanceOn = ({ services }: InventoryNode) => services.find(({ name }) => name === service);
  const live = inventory.filter(({ name, isAlive }) => isAlive && names.has(name));
  const stop = newestStop(live.flatMap((node) => instanceOn(node) ?? []));
  if (stop === undefined) return new Set();
  for (const node of inventory) if (!isUnderStop(instanceOn(node), stop)) names.delete(node.name);
  return names;
}

/**
 * Whether the results of `poolMembers` and `stoppedMembers` depend on the inventory. A member that has
 * stopped the service publishes no port for it.
 */
export function needsInventory(
  selected: readonly SerfMember[],
  { service }: Pick<BackEndOptions, 'service'>,
): boolean {
  return service !== undefined && selected.some(({ tags }) => !publishedPorts(tags).has(service));
}
