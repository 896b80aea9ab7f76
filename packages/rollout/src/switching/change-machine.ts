// How one node switches a resource to another version, as a pure state machine. The numbered rules
// are those of docs/internals/protocol/rollouts.md, "Switching on a node".
//
//   in place:  drain ─► activate ─► start ─► companions ─► check ─► watch
//                         │         ▲                       ▲ ▼      ▲ ▼
//                         └─────► stop                      hold   recheck
//
//   overlap:   spare ─► verify ─► switch ─► companions ─► check ─► watch ─► linger
//                        ▲ ▼        ▼           ╎           ╎        ╎         ╎
//                        hold ◄─ withdraw ◄╌╌╌╌╌┴╌╌╌╌╌╌╌╌╌╌╌┴╌╌╌╌╌╌╌╌┴╌╌╌╌╌╌╌╌╌┘ if no pool has confirmed
//
// The way back takes the same phases toward the old version, or only `stay` if the traffic hasn't
// moved. `undo` and `late-failure` begin like any change. A running change enters through `turnBack`.
// The instance without visitors is stopped after the change, by `Spare`.
//
// While the resource should be stopped, the way back is in place, and ends with `stop`. See `underStop`.
// A stop also halts the way forward in any phase, unless that belongs to a rollout that ends the stop.
//
// `ChangeDriver` writes the state to the journal before it performs a phase. After a crash of the agent
// or the machine, the phase therefore runs again. The app's supervisor keeps both instances running, or
// boots them. A phase that changes something fails at its second crash, whatever has happened in
// between. The way back has its own count.
//
// A crash also ends the lease. A catch-up needs none. A rollout's change goes on as usual once the
// lease is back. Otherwise, `afterRestart` and `underMandate` add up to:
//
//   crash in                          until the lease is back    if it never is
//   in place:
//     drain                           nothing has happened
//     activate, start, companions,    goes as far as hold,       restarts the old version
//       check, hold                     and stays drained
//     watch, recheck                  recheck, watch             serves until the node can be spared
//   overlap:
//     spare, verify, hold             goes as far as hold        the old instance keeps serving
//     switch, withdraw                withdraw, hold             the old instance keeps serving
//     companions, check, watch,       goes as far as linger      switches back
//       linger
//     the same, if no pool has        withdraw, hold             the old instance keeps serving
//       confirmed the port
//
// The way back needs no lease either, and goes on at once:
//
//   crash on the way back in          goes on with               after the second
//   in place:
//     drain, check, recheck           the same phase             no limit
//     watch                           recheck                    no limit
//     activate, start, companions     the same phase             not-restored
//   overlap:
//     verify, check, stay             the same phase             no limit
//     watch                           check                      no limit
//     spare, switch                   the same phase             restarts in place, or after a late
//                                                                  failure, not-restored
//     companions                      the same phase             not-restored
//   while it should be stopped:
//     drain                           drain, activate, stop      no limit
//     activate                        activate, stop             not-restored
//     stop                            stop                       not-stopped
//     another phase in place          stop                       no limit
//     a phase of an overlap           activate, stop             no limit
//
// An undo differs in two ways. A crash in its `drain` ends it, since nothing has happened. A second crash
// makes it return to the version that it was undoing, except in `stop` or if it undoes a restart in place.

import { interruptedTwice } from '../protocol/messages.js';
import { isSame, type VersionSpec } from '../protocol/spec.js';
import {
  hasCrashedTooOften,
  type Interruptions,
  interrupt,
  uninterrupted,
} from './interruptions.js';

export const inPlacePhases = [
  /** Takes the service out of rotation, and waits for its requests. */
  'drain',
  /** Calls `activate`, or on the way back, `restore`. */
  'activate',
  'start',
  /** Ends all that the resource runs. It is the last phase of a way back that must start nothing. */
  'stop',
  /** Restarts the workers. */
  'companions',
  /** Waits for the first passing checks. */
  'check',
  /** Stays drained until the lease is back. */
  'hold',
  /** Ends the drain, and stays healthy for `healthy_for`. */
  'watch',
  /** Like `check`, after a crash in `watch`. The version has had traffic, and gets it again. */
  'recheck',
] as const;

export const overlapPhases = [
  /** Starts the version beside the running one. */
  'spare',
  /** Waits until that instance is fit for visitors. */
  'verify',
  /** Leaves the visitors on the old instance until the lease is back. */
  'hold',
  /** Publishes the port, and waits for the pools to move. */
  'switch',
  /**
   * Publishes the old port again, so that no pool makes the move later. Restarts the workers, which a
   * reboot may have started on the new version.
   */
  'withdraw',
  /** Restarts the workers. */
  'companions',
  /** Waits for their first passing checks. */
  'check',
  /** Stays healthy for `healthy_for`. */
  'watch',
  /** Keeps the old instance running until the lease is back. */
  'linger',
  /** The whole way back if the old instance still has the visitors: checks it. */
  'stay',
] as const;

export interface Ports {
  readonly from: number;
  readonly to: number;
}

export type Position =
  | { readonly mode: 'in-place'; readonly phase: (typeof inPlacePhases)[number] }
  | {
      readonly mode: 'overlap';
      readonly phase: (typeof overlapPhases)[number];
      readonly ports: Ports;
      /** Set if `switch` has ended without a word from the pools, which may therefore still move. */
      readonly isUnconfirmed?: boolean | undefined;
    };

/** A rollout. Its resource may be an auxiliary of the one that changes. */
export interface RolloutRef {
  readonly resource: string;
  readonly id: string;
}

export interface Failure {
  readonly message: string;
  readonly output: string;
}

export const recoveryReasons = [
  /** A phase has failed. */
  'failure',
  /** The change was complete, and the coordinator has seen it fail since. */
  'late-failure',
  /** The rollout has failed elsewhere or was canceled, or a stop has arrived. */
  'halt',
  /** The rollout has ended without this node, or has been silent for too long. */
  'abandonment',
] as const;

/** The way back from a change that has not worked out. If it fails, there is nowhere else to go. */
export interface Recovery {
  readonly direction: 'back';
  readonly reason: (typeof recoveryReasons)[number];
  readonly cause: Failure;
  /** A `restart` was a change to the version that was already installed. */
  readonly from: 'update' | 'restart';
}

export type Course =
  | { readonly direction: 'forward'; readonly reason: 'rollout'; readonly rollout: RolloutRef }
  | { readonly direction: 'forward'; readonly reason: 'catch-up' }
  /** The change works on this node, but its rollout has not succeeded. */
  | { readonly direction: 'back'; readonly reason: 'undo' }
  | Recovery;

export type Change = Position &
  Interruptions & {
    readonly course: Course;
    /** Where the change leads. Undefined for the state before the first version. */
    readonly spec: VersionSpec | undefined;
  };

/** When `Resource.confirm` is due. */
export type Confirmation =
  | { readonly due: 'now' }
  | {
      readonly due: 'after-rollout';
      readonly rollout: RolloutRef;
      /** Set if the change has moved the service. */
      readonly ports?: Ports | undefined;
    };

export type EndedChange =
  | { readonly outcome: 'completed'; readonly confirmation: Confirmation }
  /** The version serves without its rollout. Reconciliation goes back once the node can be spared. */
  | { readonly outcome: 'orphaned' }
  /** Nothing has changed. After `declined`, the coordinator may send the step again. */
  | { readonly outcome: 'declined' | 'halted' }
  | { readonly outcome: 'not-begun'; readonly failure: Failure }
  /** The installed version is healthy. With `still-serving`, it has kept its visitors. */
  | { readonly outcome: 'rolled-back' | 'still-serving'; readonly recovery: Recovery }
  /** The way back has failed, before or after it had started the installed version. */
  | {
      readonly outcome: 'not-restored' | 'unhealthy';
      readonly recovery: Recovery;
      readonly failure: Failure;
    }
  /** The way back has restored its version, and nothing runs. An undo has no `recovery`. */
  | { readonly outcome: 'stopped'; readonly recovery: Recovery | undefined }
  /** It has restored its version, but either version may still be running. */
  | {
      readonly outcome: 'not-stopped';
      readonly recovery: Recovery | undefined;
      readonly failure: Failure;
    };

export type ChangeEvent =
  /** The phase is due or running. It is stopped if the result is another state. */
  | { readonly type: 'tick' }
  | { readonly type: 'done' }
  /** `restore` has found that the change never took effect. */
  | { readonly type: 'unchanged' }
  | { readonly type: 'failed'; readonly failure: Failure }
  /** The agent has started, and has found the change in its journal. */
  | {
      readonly type: 'restarted';
      /** How many of the phase's commands have restarted the agent on purpose. */
      readonly plannedRestarts: number;
      /** Whether the change has gone on without being recorded, because the disk was full. */
      readonly isJournalOutdated: boolean;
    };

/**
 * What a rollout allows at the moment.
 *
 * - `granted`: it holds the lease, or the version is committed, a file or a first release.
 * - `doubtful`: the coordinator has just missed some polls. The phase goes on, but no further one
 *   gives the version traffic.
 * - `suspended`: its lease or its coordinator is gone, but may come back.
 * - `revoked`: it has ended without a commit, or was suspended for a lease's time.
 * - `halted`: it has told this node to go back, or a stop is in force that it doesn't end. Only this
 *   one also applies to a catch-up.
 */
export type Mandate = 'granted' | 'doubtful' | 'suspended' | 'revoked' | 'halted';

export interface Facts {
  readonly mandate: Mandate;
  /** The version from before the change. */
  readonly installed: VersionSpec | undefined;
  /** Whether the resource restarts its workers in a phase of their own. */
  readonly hasCompanions: boolean;
  /** Whether the pools have told this agent that they use the port that it has last published. */
  readonly hasMoved: boolean;
  /**
   * Whether a stop is in force, which a rollout ends only with its commit, or the resource was still
   * stopped when the change began.
   */
  readonly shouldBeStopped: boolean;
}

const crashFailure: Failure = { message: interruptedTwice, output: '' };

export const haltCause: Failure = { message: 'the change was stopped', output: '' };
export const abandonmentCause: Failure = { message: 'it lost touch with its rollout', output: '' };

/** Returns where a change begins. */
export function firstPosition(plan: {
  /** Set if the versions can overlap. */
  readonly ports: Ports | undefined;
  readonly mustOverlap: boolean;
}): Position | 'declined' {
  if (plan.ports !== undefined) return { mode: 'overlap', phase: 'spare', ports: plan.ports };
  // Rule 4: a node never chooses a restart by itself, for example because a balancer is slow.
  return plan.mustOverlap ? 'declined' : { mode: 'in-place', phase: 'drain' };
}

/** Returns the state after an event, which is `change` itself if its phase is to go on. */
export function nextChange(change: Change, event: ChangeEvent, facts: Facts): Change | EndedChange {
  const mandate = applicableMandate(change, facts);
  if (event.type === 'restarted') return afterRestart(change, event, facts);
  const diverted = underStop(change, event, facts);
  if (diverted !== undefined) return diverted;
  switch (event.type) {
    case 'tick':
      if (hasCrashedTooOften(change)) return afterFailure(change, crashFailure, facts);
      return underMandate(change, mandate, facts);
    case 'done':
      return afterPhase(withConfirmation(change, facts), mandate, facts);
    case 'unchanged':
      return at(change, 'check');
    case 'failed':
      return afterFailure(change, event.failure, facts);
  }
}

/** Whether the node offers the load balancers the version that a change leads to. */
export function hasTraffic({ mode, phase }: Position): boolean {
  if (mode === 'in-place') return phase === 'watch' || phase === 'recheck';
  return phase !== 'spare' && phase !== 'verify' && phase !== 'hold';
}

/**
 * Rule 1: a version is watched from the moment that it gets traffic. These phases wait for something
 * else, so the checks run beside them. A verdict fails the phase, however long its work would take.
 * That also holds in place, because a service's only node gets the visitors even while it is drained.
 */
export function isWatchedAlongside({ mode, phase, course }: Change): boolean {
  const phases = mode === 'overlap' ? ['switch', 'companions', 'linger'] : ['companions', 'hold'];
  return !isRecovery(course) && phases.includes(phase);
}

/** Whether a change has gone on past `switch`, although its traffic may be yet to move. */
export function awaitsPools(change: Change, { hasMoved }: Pick<Facts, 'hasMoved'>): boolean {
  return change.mode === 'overlap' && change.isUnconfirmed === true && !hasMoved;
}

/** Whether going back would take a serving node out of service, so that another must serve. */
export function isCostlyToHalt(position: Position): boolean {
  return position.mode === 'in-place' && hasTraffic(position);
}

export function isRecovery(course: Course): course is Recovery {
  return course.direction === 'back' && course.reason !== 'undo';
}

/** Whether nothing has happened but a drain. Such a change isn't in the journal, so a crash ends it. */
export function isUntouched({ phase, phaseState, course }: Change): boolean {
  if (isRecovery(course)) return false;
  return phase === 'drain' || ((phase === 'activate' || phase === 'spare') && phaseState === 'due');
}

/** Whether a change must start nothing. Only the way forward may run a resource that should be stopped. */
export function endsStopped({ direction }: Course, shouldBeStopped: boolean): boolean {
  return direction === 'back' && shouldBeStopped;
}

function applicableMandate({ course }: Change, { mandate }: Facts): Mandate {
  if (course.reason === 'rollout') return mandate;
  return course.reason === 'catch-up' && mandate === 'halted' ? 'halted' : 'granted';
}

/**
 * Rule 5: the way back leads to what should run now, also if a stop arrives or ends in the middle of
 * it. Returns where to go if the phase no longer fits, in which case its result doesn't matter.
 */
function underStop(change: Change, event: ChangeEvent, facts: Facts): Change | undefined {
  const { mode, phase, phaseState, course } = change;
  // This phase would restart the workers on the old version.
  if (phase === 'withdraw' && facts.shouldBeStopped)
    return turnBack(change, 'abandonment', abandonmentCause, facts);
  if (endsStopped(course, facts.shouldBeStopped)) {
    if (mode === 'overlap') return inPlaceAt(change, 'activate');
    const isBeforeStart = phase === 'drain' || phase === 'activate';
    return isBeforeStart || phase === 'stop' ? undefined : at(change, 'stop');
  }
  // A stop that was cut short could still end what the start has begun.
  const isUnderWay = event.type === 'tick' && phaseState === 'running';
  return phase === 'stop' && !isUnderWay ? at(change, 'start') : undefined;
}

/** Rule 2: without the lease, no new traffic moves to the version, and what serves keeps serving. */
function underMandate(change: Change, mandate: Mandate, facts: Facts): Change | EndedChange {
  switch (mandate) {
    case 'granted':
      if (change.phase === 'linger') return arrived(change);
      if (change.phase !== 'hold') return change;
      // The version may have died during the wait.
      return change.mode === 'overlap' ? at(change, 'verify') : at(change, 'check');
    case 'doubtful':
      return change;
    case 'suspended':
      if (change.mode === 'overlap' && (change.phase === 'switch' || awaitsPools(change, facts)))
        return { ...at(change, 'withdraw'), isUnconfirmed: undefined };
      // By the time the lease is back, the service may no longer be able to spare this node.
      return change.mode === 'in-place' && isUntouched(change) ? { outcome: 'declined' } : change;
    case 'revoked':
      if (isUntouched(change)) return { outcome: 'halted' };
      if (isCostlyToHalt(change)) return { outcome: 'orphaned' };
      return turnBack(change, 'abandonment', abandonmentCause, facts);
    case 'halted':
      if (isUntouched(change)) return { outcome: 'halted' };
      return turnBack(change, 'halt', haltCause, facts);
  }
}

/** Records what the pools have said, because a crash would lose it. Only a rollout can be suspended. */
function withConfirmation(change: Change, facts: Facts): Change {
  if (change.mode === 'in-place' || change.course.reason !== 'rollout') return change;
  const isUnconfirmed = change.phase === 'switch' ? !facts.hasMoved : awaitsPools(change, facts);
  return { ...change, isUnconfirmed: isUnconfirmed || undefined };
}

function afterPhase(change: Change, mandate: Mandate, facts: Facts): Change | EndedChange {
  const { course } = change;
  const isGranted = mandate === 'granted';
  switch (change.phase) {
    case 'drain':
      return at(change, 'activate');
    case 'activate':
      return at(change, endsStopped(course, facts.shouldBeStopped) ? 'stop' : 'start');
    case 'stop':
      return { outcome: 'stopped', recovery: recoveryOf(change) };
    case 'start':
      return at(change, facts.hasCompanions ? 'companions' : 'check');
    case 'spare':
      return at(change, 'verify');
    case 'verify':
      return at(change, isGranted ? 'switch' : 'hold');
    case 'withdraw':
      return at(change, 'hold');
    case 'switch':
      return at(change, 'companions');
    case 'companions':
      return at(change, 'check');
    case 'check':
      // The installed version has proven itself, unless it has just been restarted after a failure.
      if (change.mode === 'overlap')
        return isRecovery(course) ? arrived(change) : at(change, 'watch');
      if (course.reason === 'halt' || course.reason === 'abandonment') return arrived(change);
      return at(change, isGranted ? 'watch' : 'hold');
    case 'recheck':
      return at(change, 'watch');
    case 'watch':
      return change.mode === 'overlap' && !isGranted ? at(change, 'linger') : arrived(change);
    case 'stay':
      return arrived(change);
    case 'hold':
    case 'linger':
      throw new Error(`only the mandate ends the phase "${change.phase}"`);
  }
}

/** Rule 3: a change is confirmed when its rollout has ended, or at once if it has none. */
function arrived(change: Change): EndedChange {
  const { course, phase } = change;
  if (isRecovery(course))
    return { outcome: phase === 'stay' ? 'still-serving' : 'rolled-back', recovery: course };
  if (course.reason !== 'rollout') return { outcome: 'completed', confirmation: { due: 'now' } };
  const { rollout } = course;
  const ports = change.mode === 'overlap' ? change.ports : undefined;
  return { outcome: 'completed', confirmation: { due: 'after-rollout', rollout, ports } };
}

function afterFailure(change: Change, failure: Failure, facts: Facts): Change | EndedChange {
  const { mode, phase, course } = change;
  if (isUntouched(change)) return { outcome: 'not-begun', failure };
  if (phase === 'stop') return { outcome: 'not-stopped', recovery: recoveryOf(change), failure };
  // This is the old instance's failure, and says nothing about the new one.
  if (phase === 'withdraw') return turnBack(change, 'abandonment', abandonmentCause, facts);
  const outcome = ['check', 'recheck', 'watch'].includes(phase) ? 'unhealthy' : 'not-restored';
  if (isRecovery(course))
    return needsRestart(change, course)
      ? inPlaceAt(change, 'drain')
      : { outcome, recovery: course, failure };
  const back = turnBack(change, 'failure', failure, facts);
  // The way back from undoing a restart would restore the very settings that have just failed.
  const isFutile =
    mode === 'in-place' && course.reason === 'undo' && back.course.from === 'restart';
  return isFutile ? { outcome, recovery: back.course, failure } : back;
}

/**
 * Whether a way back that has failed leaves the visitors without a working instance. If the new one
 * may still serve them, a restart has to wait for another node, and is left to reconciliation.
 */
function needsRestart({ mode, phase }: Position, { reason }: Recovery): boolean {
  // A restart is what has failed, or only the workers have.
  if (mode === 'in-place' || phase === 'companions') return false;
  if (reason === 'late-failure') return false;
  // Until the switch back, the new instance has the visitors, and works unless it has failed too.
  return phase === 'verify' ? reason === 'failure' : true;
}

/** Leases don't survive a restart, so the next `tick` finds a rollout's mandate suspended. */
function afterRestart(
  change: Change,
  { plannedRestarts, isJournalOutdated }: Extract<ChangeEvent, { type: 'restarted' }>,
  facts: Facts,
): Change {
  if (isJournalOutdated) return afterLostRecord(change, facts);
  const interrupted = interrupt(change, plannedRestarts);
  // Withdrawing the port would repeat the command that has restarted the agent, and so on forever.
  if (interrupted.mode === 'overlap' && interrupted.usedMarkers > change.usedMarkers)
    return { ...interrupted, isUnconfirmed: undefined };
  if (change.phase !== 'watch' && change.phase !== 'linger') return interrupted;
  // After a reboot the service is starting, and has to prove itself again.
  return interrupted.mode === 'overlap' ? at(interrupted, 'check') : at(interrupted, 'recheck');
}

/** Only the way back goes on without being recorded, so it starts over. */
function afterLostRecord(change: Change, facts: Facts): Change {
  const cause = { message: 'the change could not be recorded on disk', output: '' };
  if (change.course.direction === 'forward') return turnBack(change, 'failure', cause, facts);
  const course = { direction: 'back', reason: 'failure', cause, from: 'update' } as const;
  return { ...(change.mode === 'overlap' ? at(change, 'verify') : at(change, 'drain')), course };
}

/** The rest of rule 1: while the old instance runs, the traffic returns first, and the workers follow. */
function turnBack(
  change: Change,
  reason: Recovery['reason'],
  cause: Failure,
  { installed }: Facts,
): Change & { readonly course: Recovery } {
  const from = isSame(change.spec, installed) ? 'restart' : 'update';
  const course = { direction: 'back', reason, cause, from } as const;
  const back = { ...uninterrupted, course, spec: installed };
  if (change.mode === 'in-place') return { ...back, mode: 'in-place', phase: 'drain' };
  const ports = { from: change.ports.to, to: change.ports.from };
  return { ...back, mode: 'overlap', phase: hasTraffic(change) ? 'verify' : 'stay', ports };
}

function recoveryOf({ course }: Change): Recovery | undefined {
  return isRecovery(course) ? course : undefined;
}

function at<Same extends Change>(change: Same, phase: Same['phase']): Same {
  return { ...change, phase, phaseState: 'due' };
}

/** Like `at`, but also gives up an overlap. */
function inPlaceAt(change: Change, phase: (typeof inPlacePhases)[number]): Change {
  const { course, spec, crashes, usedMarkers } = change;
  return { mode: 'in-place', phase, phaseState: 'due', course, spec, crashes, usedMarkers };
}
