// What a node tells the operator about a resource.

import { clipReason } from '../protocol/limits.js';
import type { Rejection } from '../protocol/messages.js';
import type { Remedy, ResourceState } from '../protocol/status.js';
import { ContentUnavailableError, type StepError } from '../resource/resource.js';
import {
  awaitedVersionText,
  type RejectedVersion,
  stopOrStartText,
  unknownActionOf,
} from './activation.js';
import { type DrainReason, isBuilding } from './declaration.js';
import { type Facts, failureOf, has } from './facts.js';
import { committedGoalOf, hasReachedGoal } from './goal.js';

/** What the node finds out when it is asked for its status. */
export interface Findings {
  /** If it is current, how the version has drifted or its service is down. Otherwise, why it refuses it. */
  readonly trouble: string | undefined;
  /** Set if the signatures of the desired version and of the stop don't pass now. */
  readonly distrust: Readonly<Record<'desired' | 'stop', Rejection | undefined>>;
  /** A version of one of the resource's auxiliaries that the node has rejected. */
  readonly rejectedAuxiliary: RejectedVersion;
  readonly auxiliaries: readonly ResourceState[];
  /** Whether another resource of the service is empty, and cannot start without this one. */
  readonly isAwaited: boolean;
  readonly isLeased: boolean;
  readonly drain: DrainReason | 'standby' | undefined;
  /** What the resource and the load balancers have to add. */
  readonly warnings: readonly (string | undefined)[];
  /** Why the resource could not say whether it has a warning. */
  readonly doubt?: string | undefined;
}

export type Verdict = Pick<ResourceState, 'isCurrent' | 'problem' | 'warning' | 'remedies'>;

export function verdictOf(facts: Facts, findings: Findings): Verdict {
  const isUpToDate = isCurrent(facts);
  const ofAuxiliary = (field: 'problem' | 'warning') => {
    const state = findings.auxiliaries.find((each) => each[field] !== undefined);
    return state && `${state.resource}: ${state[field]}`;
  };
  const problem = problemOf(facts, findings) ?? ofAuxiliary('problem');
  const disputed = disputedStopOf(facts, findings);
  const advice = disputed && stopOrStartText(disputed);
  const warning = joined([
    advice === problem ? undefined : advice,
    ...(isUpToDate ? warningsOf(facts, findings) : []),
    // Whatever keeps the resource from answering, such as a hung disk, is usually the problem too.
    problem === undefined ? (facts.observed.doubt ?? findings.doubt) : undefined,
    ...findings.warnings,
    ofAuxiliary('warning'),
    findings.drain === 'standby' ? 'drained until it has caught up' : undefined,
    findings.drain === 'unhealthy' ? 'drained until it passes its check' : undefined,
  ]);
  const remedies = remediesOf(facts, findings);
  return {
    isCurrent: isUpToDate,
    problem: problem && clipReason(problem),
    warning: warning && clipReason(warning),
    ...(remedies.length > 0 && { remedies }),
  };
}

/** Whether the node has reached its goal, and knows of no spec that it cannot follow. */
export function isCurrent(facts: Facts): boolean {
  return hasReachedGoal(facts) && (unknownActionOf(facts) ?? missedVersionOf(facts)) === undefined;
}

/**
 * Says why a node that lags is not on the desired version. Undefined if it is installing its first
 * version and nothing stands in the way.
 */
export function behindText(
  facts: Facts,
  found: {
    readonly refusal: string | undefined;
    readonly drift: string | undefined;
    readonly isOnStandby: boolean;
  },
): string | undefined {
  const { name, command, specs, journal } = facts;
  const { actual } = journal;
  const reason = obstacleOf(facts, found.refusal);
  if (has(facts, specs.desired)) return `${name}: ${reason ?? found.drift ?? 'restart pending'}`;
  if (actual === undefined && reason === undefined && !found.isOnStandby) return undefined;
  const hasOther = actual !== undefined && actual.version !== specs.desired?.version;
  const state = hasOther ? `is on ${actual.version} instead of` : 'lacks';
  // The remedy precedes the reason, because a long warning is cut off at the end.
  const needsRemedy = failureOf(facts)?.failures && startProblemOf(facts) === undefined;
  const remedies = joined([
    // A warning reaches people who may not read the app's output.
    lastErrorOf(facts)?.output ? `"tserf ${command} status" has its output` : undefined,
    needsRemedy ? 'to retry now, repeat the rollout' : undefined,
  ]);
  const remedy = remedies === undefined ? '' : ` (${remedies})`;
  const activity = isBuilding(facts) ? 'building' : 'catching up';
  return `${name} ${state} ${specs.desired?.version}${remedy}: ${reason ?? activity}`;
}

export function stopProblemOf(facts: Facts): string | undefined {
  const failure = facts.specs.stop && failureOf(facts);
  return failure && `it has not stopped: ${failure.error.message}`;
}

/** Describes a rollback that could not start the installed version. No check can disprove it. */
export function startProblemOf({ journal: { actual, startFailure } }: Facts): string | undefined {
  if (actual === undefined || startFailure === undefined) return undefined;
  return `the rollback did not finish, so the failed change may still be in effect: ${startFailure} (fix that, then roll out ${actual.version} again)`;
}

/** The error of `failureOf`, or of an attempt that is still being undone, which can take minutes. */
export function lastErrorOf(facts: Facts): Pick<StepError, 'message' | 'output'> | undefined {
  const { pending, attempt } = facts.journal;
  const isOwn = attempt?.step === undefined && !has(facts, facts.specs.desired);
  return isOwn && pending?.course.reason === 'failure'
    ? pending.course.cause
    : failureOf(facts)?.error;
}

export function failureTextOf(facts: Facts): string | undefined {
  return withRemedy(facts, lastErrorOf(facts))?.message;
}

/** Adds the remedy to an error that retrying may never cure. */
export function withRemedy<Failure>(
  { isAuxiliary, command }: Facts,
  error: Failure,
): Failure | ContentUnavailableError {
  // Auxiliary resources have their own commands.
  if (isAuxiliary || !(error instanceof ContentUnavailableError)) return error;
  return new ContentUnavailableError(
    `${error.message}; unless a member that has it comes back, send it again with "tserf ${command}"`,
  );
}

function problemOf(facts: Facts, { trouble, rejectedAuxiliary }: Findings): string | undefined {
  const goal = committedGoalOf(facts);
  if (goal.type === 'hold') return goal.reason;
  const unknownAction = unknownActionOf(facts);
  if (unknownAction !== undefined) return unknownAction;
  if (goal.type === 'stay-stopped') return stopProblemOf(facts);
  const missed = missedVersionOf(facts);
  // A new rollout would wait for the auxiliary too.
  if (missed !== undefined)
    return joined([
      rollOutText(missed),
      rejectedAuxiliary && awaitedVersionText(rejectedAuxiliary),
    ]);
  return hasReachedGoal(facts) ? trouble : obstacleOf(facts, trouble);
}

/** Why the node does not have the desired version yet. */
function obstacleOf(facts: Facts, refusal: string | undefined): string | undefined {
  const failure = failureTextOf(facts);
  // Once a repair has begun, the damage is no longer what keeps the node behind.
  const isRepairing = failure !== undefined || facts.task !== undefined;
  return joined([
    startProblemOf(facts),
    isRepairing ? undefined : facts.damage?.damage,
    // The retry after a failure may have to wait too.
    ...(failure === undefined ? [refusal ?? facts.waitingFor] : [failure, facts.waitingFor]),
  ]);
}

function warningsOf(facts: Facts, findings: Findings): (string | undefined)[] {
  const { specs, journal } = facts;
  const isUnrecorded = journal.actual !== undefined && !findings.isLeased && specs.all.length === 0;
  const awaited = awaitedVersionOf(facts, findings);
  // This node keeps a version that it runs, but a new node would reject it.
  const { desired: distrust } = findings.distrust;
  const effect = specs.stop === undefined ? 'new nodes will not get it' : 'it cannot be started';
  return [
    isUnrecorded
      ? 'no desired version is recorded, so new nodes will get nothing until the next rollout'
      : undefined,
    awaited && rollOutText(awaited),
    distrust && `${effect} until it is rolled out again: ${distrust.message}`,
  ];
}

/** The same advice as in the texts, for programs. */
function remediesOf(facts: Facts, findings: Findings): Remedy[] {
  const { name: resource, observed } = facts;
  const { distrust, rejectedAuxiliary, auxiliaries } = findings;
  const needsSignature =
    missedVersionOf(facts) ?? awaitedVersionOf(facts, findings) ?? distrust.desired;
  const remedies: Remedy[] = [];
  if (disputedStopOf(facts, findings)) remedies.push({ code: 'stop-or-start', resource });
  if (needsSignature) remedies.push({ code: 'sign-again', resource });
  if (rejectedAuxiliary && observed.isEmpty)
    remedies.push({ code: 'sign-again', resource: rejectedAuxiliary.spec.resource });
  if (facts.specs.stop === undefined && failureOf(facts))
    remedies.push({ code: 'repeat', resource });
  return [...remedies, ...auxiliaries.flatMap((state) => state.remedies ?? [])];
}

/** Why the nodes may disagree about a stop: its signer, or that of its end, is not trusted. */
function disputedStopOf({ specs, rejected }: Facts, { distrust }: Findings) {
  if (specs.stop === undefined) return rejected.stop;
  return distrust.stop?.code === 'unauthorized' ? distrust.stop : rejected.start;
}

/** Any member can forge a rejected spec, so only a node that has no version at all reports one. */
function missedVersionOf({ specs, journal, rejected }: Facts): RejectedVersion {
  return (specs.stop ?? specs.desired ?? journal.actual) ? undefined : rejected.version;
}

/** The exception is a spec that keeps the service from starting. */
function awaitedVersionOf({ rejected }: Facts, { isAwaited }: Findings): RejectedVersion {
  return isAwaited ? rejected.version : undefined;
}

function rollOutText({ spec, message }: NonNullable<RejectedVersion>): string {
  return `${spec.version} must be rolled out again: ${message}`;
}

function joined(texts: readonly (string | undefined)[]): string | undefined {
  return texts.filter((text) => text !== undefined).join('; ') || undefined;
}
