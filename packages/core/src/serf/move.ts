import type { Member } from '../swim/member.js';
import { choose } from '../swim/random.js';
import type { SerfContext } from './context.js';
import { hasMarker } from './marker.js';

/** Maximum number of members that are told of a move directly. Gossip reaches the others. */
const fanOut = 256;

/**
 * Gives this node another address (protocol/serf §26.5). Only tserf members are told directly: a
 * Serf agent would coalesce the leave and the join into nothing, so its handlers would never learn
 * of the new address.
 */
export function move(context: SerfContext, address: Uint8Array): void {
  const { self, state, swim, random } = context;
  if (state !== 'alive') return;
  const isOtherTserf = ({ name, meta }: Member) => name !== self && hasMarker(meta);
  const tell = choose(fanOut, swim.allMembers(), isOtherTserf, random);
  context.feedSwim({ type: 'move', address, tell });
}
