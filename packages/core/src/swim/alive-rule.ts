import {
  type Endpoint,
  endpointOf,
  formatEndpoint,
  sameAddress,
  sameBytes,
} from '../wire/endpoint.js';
import { encodeMessage } from '../wire/message-codec.js';
import type { Alive } from '../wire/messages.js';
import { sameVersions } from '../wire/versions.js';
import type { Token } from './input.js';
import type { Member } from './member.js';
import { isPresent } from './member-list.js';
import { aliveProblem, maxMetaBytes } from './message-checks.js';
import type { Conflicting } from './output.js';
import { aliveMessage, refute } from './refute.js';
import type { SwimState } from './state.js';
import { sendParts } from './transmit.js';

/**
 * How long a claim to a name stays valid. After that, the node that made the claim has probably
 * stopped.
 */
const claimMs = 30_000;

/** Applies an alive message about another member or this node (protocol/membership §4). */
export function applyAlive(state: SwimState, alive: Alive) {
  const member = state.members.get(alive.node);
  const problem = aliveProblem(alive, member !== undefined);
  if (problem !== undefined) return state.refuse(problem, alive.node);
  const isSelf = alive.node === state.options.name;
  if (state.hasLeft && isSelf) return;

  const veto = state.hooks.aliveVerdict?.(claimOf(alive));
  if (veto !== undefined) return state.refuse('veto', `${alive.node}: ${veto}`);

  if (member === undefined) return addMember(state, alive);
  if (!hasSameAddress(alive, member)) return applyOtherAddress(state, member, alive);
  if (isSelf) return applyAboutSelf(state, alive);
  if (alive.incarnation <= member.incarnation) return answerStale(state, member, alive);
  accept(state, member, alive, member.endpoint);
}

/**
 * Registers this node, or announces its changed metadata, with a new incarnation. `token` is
 * reported once the broadcast has finished.
 */
export function announceSelf(state: SwimState, token?: Token) {
  const { name, address, port, versions } = state.options;
  const meta = state.hooks.nodeMeta();
  if (meta.length > maxMetaBytes) {
    throw new RangeError(`metadata is ${meta.length} bytes, over the limit of ${maxMetaBytes}`);
  }
  const incarnation = state.incarnations.next();
  if (state.isStarted) {
    const { self } = state;
    const alive = { ...aliveMessage(self), incarnation, meta };
    return accept(state, self, alive, self.endpoint, token);
  }
  const alive: Alive = { type: 'alive', incarnation, node: name, address, port, meta, versions };
  const self = memberFrom(alive, endpointFor(alive), state.nowMs);
  state.members.add(self);
  state.metrics.add('memberlist.msg.alive');
  state.broadcast(alive, token);
  state.emit({ type: 'joined', member: self });
}

/**
 * Members compare addresses byte by byte. A returning node must use the same encoding (4 or 16
 * bytes) that they have on record, or they report a name conflict (protocol/wire §3).
 */
export function adoptAddressForm(state: SwimState, address: Uint8Array, port: number): boolean {
  const { self } = state;
  if (port !== self.port || sameBytes(address, self.address)) return false;
  if (!sameAddress(address, self.address)) return false;
  state.members.update(self, { ...self, address });
  return true;
}

function addMember(state: SwimState, alive: Alive) {
  if (!state.allows(alive.address)) return state.refuse('network', alive.node);
  if (state.members.length >= state.options.memberLimit) {
    return state.refuse('memberLimit', alive.node);
  }
  const member = memberFrom(alive, endpointFor(alive), state.nowMs);
  state.members.add(member);
  state.metrics.add('memberlist.msg.alive');
  state.broadcast(alive);
  reportSharedAddress(state, member);
  state.emit({ type: 'joined', member });
}

/**
 * Handles a name that is known at a different address. Either the member moved, or two nodes have
 * the same name (protocol/membership §4 step 5).
 */
function applyOtherAddress(state: SwimState, member: Member, alive: Alive) {
  if (!state.allows(alive.address)) return state.refuse('network', alive.node);
  if (member === state.self && isFormerSelf(state, alive)) return;
  if (isPresent(member)) {
    if (member !== state.self) state.claims.set(alive.node, { alive, atMs: state.nowMs });
    return conflict(state, member, alive);
  }
  // A delayed message with an older address must not revive a member that left (M3).
  if (alive.incarnation <= member.incarnation) return answerStale(state, member, alive);
  accept(state, member, alive, endpointFor(alive));
}

/** Whether a message about this node dates from before a move, and so doesn't come from a rival. */
function isFormerSelf({ self, formerAddresses }: SwimState, alive: Alive): boolean {
  if (alive.port !== self.port || alive.incarnation >= self.incarnation) return false;
  return formerAddresses.some((address) => sameAddress(address, alive.address));
}

/**
 * Applies the latest claim to the name of a member that has just died. A crashed container often
 * comes back with a new address before the others have detected the failure.
 */
export function applyClaim(state: SwimState, name: string): void {
  const claim = state.claims.get(name);
  state.claims.delete(name);
  if (claim !== undefined && state.nowMs - claim.atMs < claimMs) applyAlive(state, claim.alive);
}

function conflict(state: SwimState, existing: Member, alive: Alive): void {
  state.emit({ type: 'conflict', existing, other: claimOf(alive) });
  if (!state.mayReport(`conflict ${alive.node}`)) return;
  state.emit({
    type: 'report',
    code: 'conflict',
    node: alive.node,
    existing: formatEndpoint(existing.endpoint),
    other: formatEndpoint(endpointFor(alive)),
    state: existing.state,
  });
}

function applyAboutSelf(state: SwimState, alive: Alive): void {
  const { self } = state;
  if (alive.incarnation < self.incarnation) return;
  const hasOtherForm = adoptAddressForm(state, alive.address, alive.port);
  const isUnchanged =
    alive.incarnation === self.incarnation &&
    sameBytes(alive.meta, self.meta) &&
    sameVersions(alive.versions, self.versions);
  if (isUnchanged && !hasOtherForm) return;
  const from = state.origin === undefined ? '' : formatEndpoint(state.origin);
  refute(state, alive.incarnation, 'alive', from);
}

function accept(
  state: SwimState,
  before: Member,
  alive: Alive,
  endpoint: Endpoint,
  token?: Token,
): void {
  const isBack = before.state === 'dead' || before.state === 'left';
  state.suspicions.delete(alive.node);
  const changedMs = before.state === 'alive' ? before.stateChangeMs : state.nowMs;
  const member = memberFrom(alive, endpoint, changedMs);
  state.members.update(before, member);
  state.metrics.add('memberlist.msg.alive');
  state.broadcast(alive, token);

  if (isBack) {
    reportSharedAddress(state, member);
    state.emit({ type: 'joined', member });
  } else if (!sameBytes(before.meta, member.meta)) {
    state.emit({ type: 'updated', member });
  }
}

/**
 * Warns about two members that advertise the same address. Such members appear to alternate between
 * joining and failing.
 */
function reportSharedAddress(state: SwimState, member: Member): void {
  const { endpoint, name: second } = member;
  const sharing = state.members.at(endpoint);
  const other = sharing.find((peer) => peer !== member && isPresent(peer));
  if (other === undefined || !state.mayReport('sharedAddress')) return;
  const address = formatEndpoint(endpoint);
  const first = other.name;
  state.emit({ type: 'report', code: 'sharedAddress', first, second, address });
}

/**
 * Replies to a member that is marked dead here but claims to be alive with a stale incarnation. The
 * reply tells it which incarnation to exceed. Otherwise it might stay dead until the next push/pull
 * (protocol/membership §7, weakness 3).
 */
function answerStale(state: SwimState, member: Member, alive: Alive): void {
  const isGone = member.state === 'dead' || member.state === 'left';
  if (!isGone || !state.staleAnswerRates.allows(member.name, state.nowMs)) return;
  const { name, incarnation } = member;
  const from = member.state === 'left' ? name : state.options.name;
  const dead = encodeMessage({ type: 'dead', incarnation, node: name, from });
  sendParts(state, endpointFor(alive), [dead], alive.versions.protocolMax >= 5);
}

function memberFrom(alive: Alive, endpoint: Endpoint, stateChangeMs: number): Member {
  const { node: name, address, port, meta, incarnation, versions } = alive;
  return {
    name,
    address,
    port,
    endpoint,
    meta,
    incarnation,
    state: 'alive',
    stateChangeMs,
    versions,
  };
}

/** The caller has checked that the address has 4 or 16 bytes. */
function endpointFor({ address, port, node }: Alive): Endpoint {
  const endpoint = endpointOf(address, port);
  if (endpoint === undefined) throw new Error(`"${node}" has no valid address`);
  return endpoint;
}

function hasSameAddress(alive: Alive, member: Member): boolean {
  return alive.port === member.port && sameAddress(alive.address, member.address);
}

function claimOf({ node: name, address, port, meta }: Alive): Conflicting {
  return { name, address, port, meta };
}
