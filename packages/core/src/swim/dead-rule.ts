import type { Dead } from '../wire/messages.js';
import { applyClaim } from './alive-rule.js';
import type { Token } from './input.js';
import type { Member } from './member.js';
import { isPresent } from './member-list.js';
import { accusationProblem } from './message-checks.js';
import { refute } from './refute.js';
import type { SwimState } from './state.js';

/**
 * Applies a dead message (protocol/membership §6). If the member sent it about itself, it has left.
 * This never turns a dead member into a left one, or vice versa.
 */
export function applyDead(state: SwimState, dead: Dead, token?: Token) {
  const before = state.members.get(dead.node);
  if (before === undefined) return;
  const problem = accusationProblem(dead);
  if (problem !== undefined) return state.refuse(problem, dead.node);

  if (dead.incarnation < before.incarnation || !isPresent(before)) return;
  if (dead.node === state.options.name && !state.hasLeft) {
    return refute(state, dead.incarnation, 'dead', dead.from);
  }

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
