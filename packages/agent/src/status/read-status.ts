import type { Client } from '@tserf/client';
import { errorCode } from '@tserf/core/internal';
import { clusterStatus } from './cluster-status.js';
import { type ClusterStatus, statusProtocol } from './protocol.js';

/**
 * Asks the agent of a client for the status of its cluster. It needs only the permission `read`. A Serf agent has no inventory, so its
 * status has only what the member list says, and every `sinceMs` is the present.
 */
export async function readStatus(
  client: Pick<Client, 'call' | 'members'>,
): Promise<{ readonly status: ClusterStatus; readonly isSerfAgent: boolean }> {
  try {
    return { status: await client.call(statusProtocol.requests.status, {}), isSerfAgent: false };
  } catch (error) {
    if (errorCode(error) !== 'UNSUPPORTED') throw error;
  }
  const members = await client.members();
  const facts = { nowMs: Date.now(), graceMs: 0, members, inventory: [], records: [] };
  return { status: clusterStatus(facts), isSerfAgent: true };
}
