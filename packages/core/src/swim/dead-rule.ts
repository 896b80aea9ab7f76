import { encodeMessage } from '../wire/message-codec.js';
import type { Dead } from '../wire/messages.js';
import { applyClaim } from './alive-rule.js';
import type { SwimInput, Token } from './input.js';
import type { Member } from './member.js';
import { isPresent } from './member-list.js';
import { accusationProblem } from './message-checks.js';
import { choose } from './random.js';
import { noteDeclaredDead, refute } from './refute.js';
import type { SwimState } from './state.js';
import { sendParts, speaksChecksum } from './transmit.js';

/** Maximum number of members that are told of a crash directly. Gossip reaches the others. */
const crashFanOut = 256;

/**
 * Applies a dead message (protocol/membership §6). If the member sent it about itself, it has left.
 * This never turns a dead member into a left one, or vice versa.
 */
export function applyDead(state: SwimState, dead: Dead, token?: Token) {
  const before = state.members.get(dead.node);
  if (before === undefined) return;
  const problem = accusationProblem(dead);
  if (problem !== undefined) return state.refuse(problem, dead.node);
  const isAboutSelf = dead.node === state.options.name;
  if (isAboutSelf && dead.from !== dead.node) noteDeclaredDead(state, dead.incarnation);

  if (dead.incarnation < before.incarnation || !isPresent(before)) return;
  if (isAboutSelf && !state.hasLeft) return refute(state, dead.incarnation, 'dead', dead.from);

  state.metrics.add('memberlist.msg.dead');
  state.suspicions.delete(dead.node);
  state.broadcast(dead, token);
  const member: Member = {
    ...before,
    incarnation: dead.incarnation,
    state: dead.from === dead.node ? 'left' : 'dead',
    stateChangeMs: state.nowMs,
  };
  state.members.update(before, member);
  state.emit({ type: 'departed', member });
  applyClaim(state, dead.node);
}

/**
 * Declares a member dead whose crash is certain. The receivers can't tell this dead message from
 * any other, and pass it on at their usual pace, so this node sends it to many of them itself.
 */
export function declareCrashed(
  state: SwimState,
  { node, incarnation }: Extract<SwimInput, { type: 'declareCrashed' }>,
): void {
  const { members, options, random } = state;
  const dead: Dead = { type: 'dead', incarnation, node, from: options.name };
  const parts = [encodeMessage(dead)];
  const isOther = (member: Member) => member.name !== options.name && isPresent(member);
  for (const { endpoint } of choose(crashFanOut, members.all, isOther, random))
    sendParts(state, endpoint, parts, speaksChecksum(state, endpoint));
  state.metrics.add('detected_crashes');
  applyDead(state, dead);
}

export function tellDead(
  state: SwimState,
  { to, node, incarnation }: Extract<SwimInput, { type: 'tellDead' }>,
): void {
  const dead = encodeMessage({ type: 'dead', incarnation, node, from: state.options.name });
  sendParts(state, to, [dead], speaksChecksum(state, to));
}
