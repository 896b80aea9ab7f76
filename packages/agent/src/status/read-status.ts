import type { Client } from '@tserf/client';
import { clusterStatus } from './cluster-status.js';
import { type ClusterStatus, type InventoryNode, statusProtocol } from './protocol.js';

/**
 * Fetches the cluster status from a client's agent. It needs only the `read` permission. A Serf
 * agent has no inventory, so its status is based on the member list alone, and every `sinceMs` is
 * the current time.
 */
export async function readStatus(
  client: Pick<Client, 'call' | 'members' | 'stats'>,
): Promise<{ readonly status: ClusterStatus; readonly isSerfAgent: boolean }> {
  // Check first, because a Serf agent closes the connection on an unknown request.
  const isSerfAgent = (await client.stats())['runtime']?.['version']?.startsWith('go') === true;
  if (!isSerfAgent)
    return { status: await client.call(statusProtocol.requests.status, {}), isSerfAgent };
  const members = await client.members();
  const facts = { nowMs: Date.now(), graceMs: 0, members, inventory: [], records: [] };
  return { status: clusterStatus(facts), isSerfAgent };
}

/**
 * Fetches what `context.inventory()` returns from a client's agent, which must not be a Serf agent.
 * It needs only the `read` permission.
 */
export function readInventory(client: Pick<Client, 'call'>): Promise<InventoryNode[]> {
  return client.call(statusProtocol.requests.inventory, {});
}
