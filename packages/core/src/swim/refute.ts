import type { Alive } from '../wire/messages.js';
import type { Member } from './member.js';
import type { SwimState } from './state.js';

/**
 * Refutes a claim about this node with a higher incarnation (SWIM §4.2, protocol/membership §7).
 * The claim is also a sign that this node has a problem (Lifeguard §IV-A).
 */
export function refute(
  state: SwimState,
  claimed: number,
  accusation: 'suspect' | 'dead' | 'alive',
  from: string,
): void {
  const { self } = state;
  const incarnation = state.incarnations.above(claimed);
  const refuting = { ...self, incarnation };
  state.members.update(self, refuting);
  state.awareness.apply(1);
  if (state.mayReport('refuting')) {
    state.emit({ type: 'report', code: 'refuting', accusation, from });
  }
  state.broadcast(aliveMessage(refuting));
}

/**
 * Records that another member lists this node as dead, even if this node has refuted that already.
 * Many members may say so, so each incarnation counts once.
 */
export function noteDeclaredDead(state: SwimState, incarnation: number): void {
  if (state.hasLeft || incarnation <= state.declaredDeadIncarnation) return;
  state.declaredDeadIncarnation = incarnation;
  state.metrics.add('declared_failed');
  if (state.mayReport('declaredDead')) state.emit({ type: 'report', code: 'declaredDead' });
  state.outages.accused(state.nowMs);
}

/** Builds an alive message for a member. */
export function aliveMessage(member: Member): Alive {
  const { name, address, port, meta, incarnation, versions } = member;
  return { type: 'alive', incarnation, node: name, address, port, meta, versions };
}
