import { endpointOf } from '../wire/endpoint.js';
import { encodeMessage } from '../wire/message-codec.js';
import type { SwimInput } from './input.js';
import { aliveMessage } from './refute.js';
import type { SwimState } from './state.js';
import { sendParts } from './transmit.js';

/** How many of its former addresses a node recognizes in the lists of other members. */
const formerAddressLimit = 8;

/**
 * Gives this node another address (protocol/serf §26.5). Members only accept that for a node that is
 * gone, so those in `tell` get a leave from the old address, followed by the new one in the same
 * packet. The others accept it once the old address has failed.
 */
export function move(state: SwimState, { address, tell }: Extract<SwimInput, { type: 'move' }>) {
  const before = state.self;
  const endpoint = endpointOf(address, before.port);
  if (endpoint === undefined) throw new RangeError('an address must have 4 or 16 bytes');
  const self = { ...before, address, endpoint, incarnation: state.incarnations.next() };
  state.members.update(before, self);
  state.formerAddresses = [...state.formerAddresses, before.address].slice(-formerAddressLimit);

  const { name: node, incarnation } = before;
  const alive = aliveMessage(self);
  const parts = [
    encodeMessage({ type: 'dead', incarnation, node, from: node }),
    encodeMessage(alive),
  ];
  for (const member of tell)
    sendParts(state, member.endpoint, parts, member.versions.protocolMax >= 5);
  state.broadcast(alive);
  state.emit({ type: 'updated', member: self });
}
