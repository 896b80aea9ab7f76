import {
  type Endpoint,
  endpointOf,
  formatEndpoint,
  isUnspecified,
  sameBytes,
  sameEndpoint,
} from '../wire/endpoint.js';
import { encodeMessage } from '../wire/message-codec.js';
import type { IndirectPing, Ping } from '../wire/messages.js';
import type { OpenPing } from './open-pings.js';
import type { SwimState } from './state.js';
import { applySuspect } from './suspect-rule.js';
import { sendWithGossip } from './transmit.js';

/** Answers a ping (protocol/membership §11.5). This is the most frequent message. */
export function answerPing(state: SwimState, ping: Ping) {
  if (ping.node !== '' && ping.node !== state.options.name) return handleWrongPing(state, ping);
  const to = replyEndpoint(state, ping);
  if (to === undefined) return;
  const payload = state.hooks.ackPayload();
  sendWithGossip(state, to, encodeMessage({ type: 'ack', sequence: ping.sequence, payload }));
}

/**
 * Handles a ping that is for another node. If a member with this name advertises this node's own
 * address, it must be gone, because only this node listens there. The ping may be forged and the
 * advertised address may be wrong, so the member is only suspected: if it is alive, it refutes.
 */
function handleWrongPing(state: SwimState, { node, sourceNode }: Ping): void {
  state.metrics.add('refused_message', 1, 'wrongPing');
  if (state.origin !== undefined && state.mayReport('wrongPing')) {
    const from = sourceNode === '' ? formatEndpoint(state.origin) : sourceNode;
    state.emit({ type: 'report', code: 'wrongPing', wanted: node, from });
  }
  const member = state.members.get(node);
  const own = state.self.endpoint;
  if (member?.state !== 'alive' || state.hasLeft) return;
  if (!sameEndpoint(member.endpoint, own)) return;
  const { incarnation } = member;
  const from = state.options.name;
  applySuspect(state, { type: 'suspect', incarnation, node, from }, 'its pings arrive here');
}

type Relay = Extract<OpenPing, { type: 'relay' }>;

/** Pings a node for another member (protocol/membership §11.5). */
export function relayPing(state: SwimState, request: IndirectPing) {
  const { options, self, openPings } = state;
  const requester = replyEndpoint(state, request);
  if (requester === undefined) return;
  const target = endpointOf(request.target, request.port === 0 ? options.port : request.port);
  if (target === undefined || isUnspecified(request.target)) {
    return state.refuse('address', request.sourceNode);
  }
  // The requester chooses the address, so it must at least be in the allowed networks.
  if (!state.allows(request.target)) return state.refuse('network', request.sourceNode);
  if (!openPings.hasRoomFor('relay')) return state.refuse('relayLimit', request.sourceNode);

  const { sequence: requesterSequence, nack, node } = request;
  const sequence = openPings.open({
    type: 'relay',
    requester,
    requesterSequence,
    nackIsDue: nack,
  });
  const ping = encodeMessage({
    type: 'ping',
    sequence,
    node,
    sourceAddress: self.address,
    sourcePort: self.port,
    sourceNode: options.name,
  });
  sendWithGossip(state, target, ping);
  if (nack) state.schedule({ type: 'relayNack', sequence }, state.nowMs + nackDelayMs(state));
  state.schedule({ type: 'relayDeadline', sequence }, state.nowMs + options.probeTimeoutMs);
}

/** Forwards the target's ack to the requester, without its payload. */
export function relayAcked(state: SwimState, sequence: number, relay: Relay): void {
  state.openPings.close(sequence);
  const ack = encodeMessage({ type: 'ack', sequence: relay.requesterSequence, payload: undefined });
  sendWithGossip(state, relay.requester, ack);
}

/**
 * Sends the requester a nack because the target hasn't responded. A late ack is still forwarded.
 */
export function relayNackDue(state: SwimState, sequence: number): void {
  const relay = state.openPings.get(sequence);
  if (relay?.type !== 'relay' || !relay.nackIsDue) return;
  relay.nackIsDue = false;
  const nack = encodeMessage({ type: 'nack', sequence: relay.requesterSequence });
  sendWithGossip(state, relay.requester, nack);
}

export function relayTimedOut(state: SwimState, sequence: number): void {
  // Send the nack first if it is still pending. The nack timer and this timer may be due at the
  // same time and can fire in either order.
  relayNackDue(state, sequence);
  if (state.openPings.get(sequence)?.type === 'relay') state.openPings.close(sequence);
}

/**
 * Returns how long to wait before sending a nack, which must arrive before the requester's probe
 * ends. With the default options, waiting for the full probe timeout would be too late, and would
 * degrade the health score of healthy members (protocol/membership §10).
 */
function nackDelayMs(state: SwimState): number {
  const { probeTimeoutMs, probeIntervalMs } = state.options;
  return Math.min(probeTimeoutMs, 0.8 * (probeIntervalMs - probeTimeoutMs));
}

/**
 * Returns where to send the reply to a ping: the source named in the ping, or the packet's sender
 * if that is incomplete (protocol/membership §11.5). Returns `undefined` for an invalid or
 * disallowed address, so that this node can't be tricked into sending packets there (protocol/wire
 * W3).
 */
function replyEndpoint(state: SwimState, ping: Ping | IndirectPing): Endpoint | undefined {
  const { sourceAddress, sourcePort, sourceNode } = ping;
  if (sourceAddress === undefined || sourceAddress.length === 0 || sourcePort === 0) {
    return state.origin;
  }
  if (!state.allows(sourceAddress)) {
    state.refuse('network', sourceNode);
    return undefined;
  }
  // Most pings come from members, whose endpoints are known.
  const known = state.members.get(sourceNode);
  if (known?.port === sourcePort && sameBytes(known.address, sourceAddress)) return known.endpoint;

  const endpoint = endpointOf(sourceAddress, sourcePort);
  if (endpoint !== undefined && !isUnspecified(sourceAddress)) return endpoint;
  state.refuse('address', sourceNode);
  return undefined;
}
