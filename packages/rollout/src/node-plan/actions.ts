// What a node does next by itself. See docs/internals/protocol/rollouts.md, "Reconciliation".

import { compare } from '../protocol/precedence.js';
import type { SpecOf, VersionSpec } from '../protocol/spec.js';
import {
  type Facts,
  type Failure,
  failureOf,
  has,
  hasStopped,
  isIdle,
  openAdmission,
} from './facts.js';
import { type CommittedGoal, goalOf } from './goal.js';

/** Work that takes a task. A resource has one at a time, which asks `isStillDue` after each wait. */
export type OwnChange =
  /** Needs no lease and no other node, because the operator has asked for the downtime. */
  | { readonly type: 'stop'; readonly spec: SpecOf<'stop'> }
  /** Installs the desired version, once the service can spare this node. */
  | { readonly type: 'converge'; readonly spec: VersionSpec }
  /** Applies the installed version again, if the resource says that it is stale. */
  | { readonly type: 'refresh'; readonly spec: VersionSpec }
  /** Undoes an auxiliary resource's first rollout, which was never committed. */
  | { readonly type: 'discard'; readonly spec: VersionSpec }
  /** Drops the record of the installed version, and leaves that in place. */
  | { readonly type: 'forget'; readonly spec: SpecOf<'forget'> };

export type Action =
  | OwnChange
  | { readonly type: 'finish-admission' | 'abort-preparation' }
  /** The journal remembers the commit, so that losing the specs never discards the version. */
  | { readonly type: 'mark-committed'; readonly spec: VersionSpec }
  | { readonly type: 'alert'; readonly spec: VersionSpec }
  /** Fetches the previous version, so that a rollback works after every node has been replaced. */
  | { readonly type: 'prefetch'; readonly spec: VersionSpec };

/** What the reconciler remembers about its earlier attempts. The times are on the monotonic clock. */
export interface Pacing {
  readonly nowMs: number;
  /** Whether a change of this resource is under way. It may be waiting, and have no task yet. */
  readonly isBusy: boolean;
  /** False while too many resources are converging. */
  readonly hasRoom: boolean;
  /** When to try again, after other nodes have kept this one from changing. */
  readonly notBeforeMs: number;
  /** When to ask whether the resource is stale. Infinity unless something may have made it so. */
  readonly refreshAtMs: number;
  readonly prefetchAtMs: number;
  readonly isAlerted: boolean;
}

/** Right after startup, a node may not yet know the members that have the content. */
const missesBeforeAlert = 3;

/** A node that gets a stop this soon is in contact, although its announcement was lost or overtaken. */
const freshStopMs = 10_000;

/** How long the announcement of a stop proves that no start has followed it. */
const announcementMs = 5_000;

/** Returns what to do now, in order. */
export function actionsOf(facts: Facts, pacing: Pacing): Action[] {
  const goal = goalOf(facts);
  if (goal.type === 'follow-rollout') return [];
  const actions: Action[] = [];
  if (openAdmission(facts) !== undefined) actions.push({ type: 'finish-admission' });
  if (facts.specs.stop !== undefined && facts.task?.type === 'prepare')
    actions.push({ type: 'abort-preparation' });
  if (facts.task === undefined && !pacing.isBusy) actions.push(...towardGoal(goal, facts, pacing));
  return actions;
}

export function isStillDue({ type, spec }: OwnChange, facts: Facts): boolean {
  if (!isIdle(facts)) return false;
  const goal = goalOf(facts);
  switch (type) {
    case 'stop':
      return goal.type === 'stay-stopped' && goal.stop === spec && !hasStopped(facts);
    case 'converge':
      return goal.type === 'run' && goal.version === spec && !has(facts, spec);
    case 'refresh':
      return (goal.type === 'run' || goal.type === 'unmanaged') && facts.journal.actual === spec;
    case 'discard':
      return goal.type === 'unmanaged' && orphanOf(facts) === spec;
    case 'forget':
      return goal.type === 'unmanaged' && facts.specs.forgetting === spec;
  }
}

/**
 * Whether to compare specs with a peer before stopping, because the node may have missed the start
 * that followed. Right after the announcement it must not, or the peer could get the stop before its
 * own announcement.
 */
export function syncsBeforeStop({ observed, stopping }: Facts, nowMs: number): boolean {
  const { progress, announcedMs = Number.NEGATIVE_INFINITY } = stopping;
  const isJustAnnounced = progress === 'untried' && nowMs - announcedMs < announcementMs;
  return !observed.isEmpty && !isJustAnnounced;
}

/** A node that hears of a stop late doesn't drain first, because the operator may be relying on it. */
export function drainsForStop({ stopping }: Facts, stop: SpecOf<'stop'>, clockMs: number): boolean {
  const isFresh = Math.abs(clockMs - stop.atMs) < freshStopMs;
  return isFresh || stopping.announcedMs !== undefined || stopping.progress === 'done';
}

function towardGoal(goal: CommittedGoal, facts: Facts, pacing: Pacing): Action[] {
  switch (goal.type) {
    case 'hold':
      return [];
    case 'stay-stopped':
      return !hasStopped(facts) && mayRetry(facts, pacing)
        ? [{ type: 'stop', spec: goal.stop }]
        : [];
    case 'run':
      return towardVersion(goal.version, facts, pacing);
    case 'unmanaged':
      return withoutVersion(facts, pacing);
  }
}

function towardVersion(spec: VersionSpec, facts: Facts, pacing: Pacing): Action[] {
  const isInPlace = has(facts, spec);
  const actions: Action[] = [];
  if (isInPlace && uncommittedAuxiliary(facts)) actions.push({ type: 'mark-committed', spec });
  if (!pacing.isAlerted && needsAlert(failureOf(facts))) actions.push({ type: 'alert', spec });
  if (isInPlace && spec.before !== undefined && pacing.nowMs >= pacing.prefetchAtMs)
    actions.push({ type: 'prefetch', spec });
  if (!isInPlace && mayRetry(facts, pacing) && mayChange(pacing))
    return [...actions, { type: 'converge', spec }];
  return [...actions, ...refreshIfDue(facts, pacing)];
}

function withoutVersion(facts: Facts, pacing: Pacing): Action[] {
  const orphan = orphanOf(facts);
  if (orphan !== undefined)
    return pacing.nowMs >= pacing.notBeforeMs ? [{ type: 'discard', spec: orphan }] : [];
  const { forgetting, unsupported } = facts.specs;
  if (forgetting === undefined) return refreshIfDue(facts, pacing);
  const isDue = facts.journal.actual !== undefined && facts.isConfigured;
  return isDue && unsupported === undefined ? [{ type: 'forget', spec: forgetting }] : [];
}

function refreshIfDue({ journal: { actual } }: Facts, pacing: Pacing): Action[] {
  const isDue = mayChange(pacing) && pacing.nowMs >= pacing.refreshAtMs;
  return actual !== undefined && isDue ? [{ type: 'refresh', spec: actual }] : [];
}

function mayChange({ nowMs, notBeforeMs, hasRoom }: Pacing): boolean {
  return hasRoom && nowMs >= notBeforeMs;
}

function mayRetry(facts: Facts, { nowMs }: Pacing): boolean {
  return nowMs >= (failureOf(facts)?.retryAtMs ?? 0);
}

function needsAlert(failure: Failure | undefined): boolean {
  if (!failure?.isFromReconciliation) return false;
  return failure.misses === 0 || failure.misses >= missesBeforeAlert;
}

/** The installed spec of an auxiliary resource, unless its commit has been recorded. */
function uncommittedAuxiliary(facts: Facts): VersionSpec | undefined {
  const { actual } = facts.journal;
  const applies = facts.isAuxiliary && facts.isConfigured;
  return applies && actual?.envelope.commit === undefined ? actual : undefined;
}

/** The same, unless a later spec forgets it. */
function orphanOf(facts: Facts): VersionSpec | undefined {
  const spec = uncommittedAuxiliary(facts);
  const { forgetting } = facts.specs;
  return spec && forgetting && compare(spec, forgetting) <= 0 ? undefined : spec;
}
