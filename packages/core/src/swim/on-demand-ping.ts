import { encodeMessage } from '../wire/message-codec.js';
import type { Ping } from '../wire/messages.js';
import { askHelpers } from './indirect-pings.js';
import type { SwimInput } from './input.js';
import type { OpenPing } from './open-pings.js';
import type { SwimState } from './state.js';
import { sendParts, sendWithGossip, speaksChecksum } from './transmit.js';

type PingInput = Extract<SwimInput, { type: 'ping' }>;
type OnDemand = Extract<OpenPing, { type: 'onDemand' }>;

/**
 * Pings a node for the Serf layer, which only learns whether it answered (protocol/membership
 * §11.6).
 */
export function pingOnDemand(state: SwimState, input: PingInput): void {
  sendPing(state, input, state.options.probeTimeoutMs);
}

/** Like `pingOnDemand`, but an ack that a helper forwards counts as well. */
export function pingWithHelpers(
  state: SwimState,
  { token, node, timeoutMs }: Extract<SwimInput, { type: 'pingWithHelpers' }>,
): void {
  const target = state.members.get(node);
  if (target === undefined) throw new Error(`"${node}" cannot be pinged, because it is no member`);
  const ping = sendPing(state, { type: 'ping', token, node, to: target.endpoint }, timeoutMs);
  if (ping !== undefined) askHelpers(state, target, ping);
}

/** Returns the ping, unless too many are open. */
function sendPing(state: SwimState, input: PingInput, timeoutMs: number): Ping | undefined {
  const { openPings, self, options, nowMs } = state;
  const { token, node, to, stream = false } = input;
  if (!openPings.hasRoomFor('onDemand')) {
    state.refuse('pingLimit', node);
    state.emit({ type: 'pingResult', token, rttMs: undefined });
    return undefined;
  }
  const ping: Omit<Ping, 'sequence'> = {
    type: 'ping',
    node,
    sourceAddress: self.address,
    sourcePort: self.port,
    sourceNode: options.name,
  };
  const triesStream = stream && !options.disableStreamProbes;
  const sequence = openPings.open({
    type: 'onDemand',
    token,
    sentMs: nowMs,
    to,
    ping,
    triesStream,
  });
  const message = encodeMessage({ ...ping, sequence });
  // Broadcasts are sent a limited number of times, which a member that is probably dead would waste.
  if (input.withoutGossip) sendParts(state, to, [message], speaksChecksum(state, to));
  else sendWithGossip(state, to, message);
  state.schedule({ type: 'pingTimeout', sequence }, nowMs + timeoutMs);
  return { ...ping, sequence };
}

export function onDemandAcked(state: SwimState, sequence: number, ping: OnDemand): void {
  end(state, sequence, ping, state.nowMs - ping.sentMs);
}

/**
 * Detects that this node received its own ping, which means that no other node is at that address.
 * Without this check, a node that inherited a lost peer's address would mistake itself for that
 * peer.
 */
export function isOwnEcho(state: SwimState, { sourceNode, sequence }: Ping): boolean {
  const ping = state.openPings.get(sequence);
  if (ping?.type !== 'onDemand' || sourceNode !== state.options.name) return false;
  end(state, sequence, ping, undefined);
  return true;
}

export function onDemandStreamResult(state: SwimState, sequence: number, contact: boolean): void {
  const ping = state.openPings.get(sequence);
  if (ping?.type !== 'onDemand') return;
  end(state, sequence, ping, contact ? state.nowMs - ping.sentMs : undefined);
}

export function onDemandTimedOut(state: SwimState, sequence: number): void {
  const ping = state.openPings.get(sequence);
  if (ping?.type !== 'onDemand') return;
  if (!ping.triesStream) {
    end(state, sequence, ping, undefined);
    return;
  }
  ping.triesStream = false;
  const deadlineMs = ping.sentMs + state.options.probeIntervalMs;
  state.emit({ type: 'streamProbe', to: ping.to, ping: { ...ping.ping, sequence }, deadlineMs });
  state.schedule({ type: 'pingTimeout', sequence }, deadlineMs);
}

function end(state: SwimState, sequence: number, { token }: OnDemand, rttMs: number | undefined) {
  state.openPings.close(sequence);
  state.emit({ type: 'pingResult', token, rttMs });
}
