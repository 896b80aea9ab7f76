import type { SerfMember } from '@tserf/core';
import type { NodeRecord } from '../node/node-record.js';
import type { HandlerContext } from '../plugins/handler-context.js';
import { clusterStatus, inventoryNodes } from '../status/cluster-status.js';
import type { KnownNode, StatusFacts, StatusMember } from '../status/facts.js';
import type { ClusterStatus, InventoryNode } from '../status/protocol.js';

/** What a simulated node runs, in the terms of `context.inventory()`. */
export interface TestInventoryNode {
  readonly name: string;
  /** Default: the plugin under test. */
  readonly plugins?: InventoryNode['plugins'];
  readonly services?: InventoryNode['services'];
  /** Default: whether it is a live member. */
  readonly isAlive?: boolean;
  /** With `isAlive: false`, whether it has shut down, rather than failed. */
  readonly hasShutDown?: InventoryNode['hasShutDown'];
  /** Shown by `context.status()`. */
  readonly warnings?: readonly { readonly name: string; readonly message: string }[];
  /** Shown by `context.status()`. */
  readonly isInMaintenance?: boolean;
}

/**
 * Implements `context.status` and `context.inventory` for simulated members.
 *
 * @param inventory If several entries have the same name, the fields of the later ones win.
 * @param plugins What a node runs unless its entry says otherwise.
 */
export function testStatus(
  members: () => readonly SerfMember[],
  inventory: () => readonly TestInventoryNode[] = () => [],
  plugins: readonly string[] = [],
): Pick<HandlerContext, 'status' | 'inventory'> {
  let previous: ClusterStatus | undefined;

  function facts(): StatusFacts {
    const nodes = mergeByName(inventory());
    return {
      nowMs: Date.now(),
      graceMs: 300_000,
      members: withLiveness(members(), nodes),
      inventory: nodes.map((node) => knownNode(node, plugins)),
      records: nodes.filter(({ isInMaintenance }) => isInMaintenance).map(maintenanceOf),
      previous,
    };
  }

  return {
    async status() {
      previous = clusterStatus(facts());
      return previous;
    },
    inventory: async () => inventoryNodes(facts()),
  };
}

function mergeByName(entries: readonly TestInventoryNode[]): TestInventoryNode[] {
  const nodes = new Map<string, TestInventoryNode>();
  for (const entry of entries) nodes.set(entry.name, { ...nodes.get(entry.name), ...entry });
  return [...nodes.values()];
}

function withLiveness(
  members: readonly StatusMember[],
  nodes: readonly TestInventoryNode[],
): StatusMember[] {
  const byName = new Map(members.map((member) => [member.name, member]));
  for (const { name, isAlive, hasShutDown } of nodes) {
    if (isAlive === undefined) continue;
    const absent = hasShutDown ? 'left' : 'failed';
    const tags = byName.get(name)?.tags ?? {};
    byName.set(name, { name, tags, status: isAlive ? 'alive' : absent });
  }
  return [...byName.values()];
}

function knownNode(node: TestInventoryNode, defaultPlugins: readonly string[]): KnownNode {
  const { name, plugins = defaultPlugins, services = [], warnings } = node;
  return { node: name, plugins, services, warnings };
}

function maintenanceOf({ name }: TestInventoryNode): NodeRecord {
  return { type: 'maintenance', node: name, by: 'test', atMs: 0, untilMs: Date.now() + 3_600_000 };
}
