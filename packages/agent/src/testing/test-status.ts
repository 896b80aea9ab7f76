import type { SerfMember } from '@tserf/core';
import type { HandlerContext } from '../plugins/handler-context.js';
import { clusterStatus, inventoryNodes } from '../status/cluster-status.js';
import type { StatusFacts } from '../status/facts.js';
import type { ClusterStatus } from '../status/protocol.js';

/** Implements `context.status` and `context.inventory` for simulated members. */
export function testStatus(
  members: () => readonly SerfMember[],
  facts: () => Partial<StatusFacts> = () => ({}),
): Pick<HandlerContext, 'status' | 'inventory'> {
  let previous: ClusterStatus | undefined;
  const allFacts = (): StatusFacts => ({
    nowMs: Date.now(),
    graceMs: 300_000,
    members: members(),
    inventory: [],
    records: [],
    previous,
    ...facts(),
  });
  return {
    async status() {
      previous = clusterStatus(allFacts());
      return previous;
    },
    inventory: async () => inventoryNodes(allFacts()),
  };
}
