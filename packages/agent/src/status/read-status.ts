import type { Client } from '@tserf/client';
import { clusterStatus } from './cluster-status.js';
import { type ClusterStatus, statusProtocol } from './protocol.js';

/**
 * Asks the agent of a client for the status of its cluster. It needs only the permission `read`. A Serf agent has no inventory, so its
 * status has only what the member list says, and every `sinceMs` is the present.
 */
export async function readStatus(
  client: Pick<Client, 'call' | 'members' | 'stats'>,
): Promise<{ readonly status: ClusterStatus; readonly isSerfAgent: boolean }> {
  // A Serf agent closes the connection at a request that it doesn't know.
  const isSerfAgent = (await client.stats())['runtime']?.['version']?.startsWith('go') === true;
  if (!isSerfAgent)
    return { status: await client.call(statusProtocol.requests.status, {}), isSerfAgent };
  const members = await client.members();
  const facts = { nowMs: Date.now(), graceMs: 0, members, inventory: [], records: [] };
  return { status: clusterStatus(facts), isSerfAgent };
}
