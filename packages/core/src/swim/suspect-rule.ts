import type { Suspect } from '../wire/messages.js';
import { applyDead } from './dead-rule.js';
import type { Member } from './member.js';
import { accusationProblem } from './message-checks.js';
import { refute } from './refute.js';
import { confirmationsWanted, suspicionMinMs } from './scaling.js';
import type { SwimState } from './state.js';
import { Suspicion, type SuspicionBounds } from './suspicion.js';
import type { SwimTimer } from './timer.js';

/**
 * Applies a suspect message about another member or this node (protocol/membership §5). `reason` is
 * only used for logging.
 */
export function applySuspect(state: SwimState, suspect: Suspect, reason = suspect.from) {
  const member = state.members.get(suspect.node);
  if (member === undefined) return;
  const problem = accusationProblem(suspect);
  if (problem !== undefined) return state.refuse(problem, suspect.node);
  if (suspect.incarnation < member.incarnation) return;

  const running = state.suspicions.get(suspect.node);
  if (running !== undefined) return confirm(state, running, suspect);
  if (member.state !== 'alive') return;
  if (suspect.node === state.options.name)
    return refute(state, suspect.incarnation, 'suspect', suspect.from);

  startSuspicion(state, member, suspect);
  state.emit({ type: 'report', code: 'suspecting', node: suspect.node, reason });
}

/**
 * Declares the suspect dead when the suspicion times out. A suspicion with few confirmations lasts
 * longer. In the meantime, this node periodically does a push/pull with the suspect, in case its
 * refutation was lost.
 */
export function suspicionDue(
  state: SwimState,
  { node, dueMs }: Extract<SwimTimer, { type: 'suspicion' }>,
) {
  // If the process was stalled, this call extends the suspicion, so the check below ignores the
  // current timer as stale.
  checkForStall(state, dueMs);
  const suspicion = state.suspicions.get(node);
  if (suspicion?.timerMs !== dueMs) return;
  if (suspicion.endMs <= dueMs) return declareDead(state, node, suspicion);
  const to = state.members.get(node)?.endpoint;
  if (to !== undefined) state.emit({ type: 'pushPull', to, node, join: false, isSuspect: true });
  arm(state, node, suspicion);
}

/**
 * Extends all running suspicions, because this node couldn't receive refutations during the delay.
 */
function extendSuspicions(state: SwimState, delayMs: number): void {
  for (const [node, suspicion] of state.suspicions) {
    const missedMs = Math.min(delayMs, state.nowMs - suspicion.sinceMs);
    if (missedMs <= 0) continue;
    suspicion.extend(missedMs);
    arm(state, node, suspicion);
  }
}

function startSuspicion(state: SwimState, member: Member, suspect: Suspect): void {
  state.metrics.add('memberlist.msg.suspect');
  state.broadcast(suspect);
  state.members.update(member, {
    ...member,
    incarnation: suspect.incarnation,
    state: 'suspect',
    stateChangeMs: state.nowMs,
  });
  const suspicion = new Suspicion(suspicionBounds(state), suspect.from, state.nowMs);
  state.suspicions.set(suspect.node, suspicion);
  arm(state, suspect.node, suspicion);
}

function confirm(state: SwimState, suspicion: Suspicion, suspect: Suspect): void {
  if (!suspicion.confirm(suspect.from)) return;
  state.broadcast(suspect);
  if (suspicion.endMs > state.nowMs) arm(state, suspect.node, suspicion);
  else declareDead(state, suspect.node, suspicion);
}

function arm(state: SwimState, node: string, suspicion: Suspicion): void {
  const dueMs = suspicion.nextMs(state.nowMs);
  suspicion.timerMs = dueMs;
  state.schedule({ type: 'suspicion', node, dueMs }, dueMs);
}

function declareDead(state: SwimState, node: string, suspicion: Suspicion): void {
  const { confirmations } = suspicion;
  const member = state.members.get(node);
  if (member?.state !== 'suspect')
    throw new Error(
      `"${node}" has an active suspicion timer, but its state is ${member?.state ?? 'unknown'}`,
    );
  if (!suspicion.isConfirmed) state.metrics.add('memberlist.degraded.timeout');
  state.emit({ type: 'report', code: 'markedDead', node, confirmations });
  const { incarnation } = member;
  applyDead(state, { type: 'dead', incarnation, node, from: state.options.name });
}

function suspicionBounds(state: SwimState): SuspicionBounds {
  const { suspicionMult, suspicionMaxTimeoutMult, probeIntervalMs } = state.options;
  const memberCount = state.members.length;
  const minMs = suspicionMinMs(suspicionMult, memberCount, probeIntervalMs);
  return {
    minMs,
    maxMs: suspicionMaxTimeoutMult * minMs,
    confirmationsWanted: confirmationsWanted(suspicionMult, memberCount),
  };
}

/**
 * Returns whether a timer is so late that the process must have been stalled. Running suspicions
 * are then extended by the delay, once for each stall, because refutations could not be received
 * (protocol/membership §10, "Stalls").
 */
export function checkForStall(state: SwimState, dueMs: number): boolean {
  const { delayMs, isNew } = state.stalls.notice(dueMs, state.nowMs);
  if (delayMs > 0) extendSuspicions(state, delayMs);
  if (isNew) state.emit({ type: 'report', code: 'stalled', lateMs: delayMs });
  return state.stalls.isStall(dueMs, state.nowMs);
}
