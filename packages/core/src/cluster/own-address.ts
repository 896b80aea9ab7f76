import type { EngineNotice } from '../engine/protocol.js';
import type { Listeners } from './listeners.js';

/** Says that the advertised address is gone from the machine, or that the node has one again. */
export type OwnAddressNotice = Extract<EngineNotice, { type: 'ownAddress' }>;

/**
 * The key of an option of `Cluster.start` that only the agent sets. A node that has it, and that
 * chose its address itself, moves to another one when that is gone. The function takes the notices
 * that would otherwise be logged. An application may have told others its address, so its node never
 * moves.
 */
export const followAddress = Symbol.for('tserf.followAddress');

export interface FollowAddressOption {
  readonly [followAddress]?: (notice: OwnAddressNotice) => void;
}

export function logOwnAddress(listeners: Listeners, { host, isGone }: OwnAddressNotice): void {
  if (!isGone) {
    listeners.log('INFO', `cluster: This node's address ${host} is back`);
    return;
  }
  listeners.report(
    'WARN',
    `cluster: This node's address ${host} is gone from the machine, so other members can't reach it. Restore the address, or start the node again with another one`,
  );
}
