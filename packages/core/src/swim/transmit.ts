import type { Endpoint } from '../wire/endpoint.js';
import { unfragmentedBytes } from '../wire/packet.js';
import type { SwimInput } from './input.js';
import type { SwimState } from './state.js';

/** The overhead of each part of a compound, and of its header (protocol/wire §4.3). */
const partBytes = 2;
const headerBytes = 2;
/** A compound has one byte for the number of parts, and two for the length of each. */
const maxParts = 255;
const maxPartBytes = 65_535;
const userByte = 8;
/** The largest IPv4 datagram without the checksum wrapper. */
const maxPacketBytes = 65_507 - 5;

const nothing: Uint8Array[] = Object.freeze([] as Uint8Array[]) as Uint8Array[];

/**
 * Sends parts to an endpoint in order, in as few packets as possible. Only a packet with a single
 * part may exceed `unfragmentedBytes`. `probe` is the sequence number of the first part if that is a
 * probe.
 */
export function sendParts(
  state: SwimState,
  to: Endpoint,
  parts: readonly Uint8Array[],
  checksum: boolean,
  probe?: number,
): void {
  if (parts.length === 0) return;
  const count = Math.max(1, countFitting(parts, roomBytes(state)));
  if (count === parts.length) {
    state.emit({ type: 'packet', to, parts, checksum, probe });
    return;
  }
  state.emit({ type: 'packet', to, parts: parts.slice(0, count), checksum, probe });
  sendParts(state, to, parts.slice(count), checksum);
}

/** Counts the parts at the start of the list that fit into one compound. */
function countFitting(parts: readonly Uint8Array[], limitBytes: number): number {
  let freeBytes = limitBytes;
  let count = 0;
  for (const part of parts) {
    freeBytes -= partBytes + part.length;
    if (freeBytes < 0 || count === maxParts) break;
    count += 1;
  }
  return count;
}

/** The space for the parts of a compound, including their overhead. */
function roomBytes(state: SwimState): number {
  return unfragmentedBytes - state.packetOverheadBytes - headerBytes;
}

/**
 * Sends a message to an endpoint and piggybacks gossip in the remaining space (protocol/membership
 * §16). The message itself is sent regardless of its size. `probe` is its sequence number if it is
 * a probe.
 */
export function sendWithGossip(
  state: SwimState,
  to: Endpoint,
  message: Uint8Array,
  probe?: number,
): void {
  // The message is itself a part of the compound, so its overhead counts as well.
  const gossip = collectGossip(state, roomBytes(state) - partBytes - message.length, true);
  sendParts(state, to, [message, ...gossip], speaksChecksum(state, to), probe);
}

/**
 * Collects the gossip for one receiver: enough to fill a packet, and from each queue one message
 * that is too large to share a packet. Neither kind has to wait for the other.
 */
export function collectForReceiver(state: SwimState): Uint8Array[] {
  const limitBytes = roomBytes(state);
  return [
    ...collectGossip(state, limitBytes, false),
    ...state.queue.collectOversized(partBytes, limitBytes, state.members.length),
    ...state.hooks.oversizedBroadcasts().map(userPart),
  ];
}

/**
 * Whether all members at an endpoint understand the checksum wrapper (protocol 5). It is only used
 * for known members (protocol/wire §4.1).
 */
export function speaksChecksum(state: SwimState, to: Endpoint): boolean {
  const members = state.members.at(to);
  return members.length > 0 && members.every(({ versions }) => versions.protocolMax >= 5);
}

/** Collects membership messages first, then Serf messages. Each one counts as sent. */
function collectGossip(state: SwimState, limitBytes: number, isProbe: boolean): Uint8Array[] {
  const own = state.queue.collect(partBytes, limitBytes, state.members.length);
  let freeBytes = limitBytes;
  for (const message of own) freeBytes -= partBytes + message.length;

  // The type byte of a Serf message is part of its overhead.
  const overheadBytes = partBytes + 1;
  if (freeBytes <= overheadBytes) return own;
  const theirs = state.hooks.broadcasts(overheadBytes, freeBytes, isProbe);
  if (theirs.length === 0) return own.length === 0 ? nothing : own;
  const gossip = [...own];
  for (const body of theirs) {
    freeBytes -= overheadBytes + body.length;
    if (freeBytes < 0 || body.length >= maxPartBytes) {
      throw new Error(`the Serf layer exceeded the free space of a packet by ${-freeBytes} bytes`);
    }
    gossip.push(userPart(body));
  }
  return gossip;
}

/** Wraps a Serf message as a packet part. */
function userPart(body: Uint8Array): Uint8Array {
  const part = new Uint8Array(body.length + 1);
  part[0] = userByte;
  part.set(body, 1);
  return part;
}

/**
 * Sends a Serf message to a node, best effort and without piggybacked gossip (protocol/membership
 * §21).
 */
export function sendUser(state: SwimState, to: Endpoint, node: string, body: Uint8Array) {
  const part = userPart(body);
  if (part.length + state.packetOverheadBytes > maxPacketBytes)
    return state.refuse('tooLong', node);
  const protocolMax = state.members.get(node)?.versions.protocolMax;
  const checksum = protocolMax === undefined ? speaksChecksum(state, to) : protocolMax >= 5;
  sendParts(state, to, [part], checksum);
}

/** Sends new messages to several members. Each counts as sent to all of them. */
export function spread(
  state: SwimState,
  { to, alive, bodies }: Extract<SwimInput, { type: 'spread' }>,
): void {
  const parts = [...alive.map(({ message }) => message), ...bodies.map(userPart)];
  for (const { endpoint, versions } of to) {
    sendParts(state, endpoint, parts, versions.protocolMax >= 5);
  }
  for (const broadcast of alive) state.queue.sent(broadcast, to.length, state.members.length);
}
