// How the coordinator gets one step done on one node, as a pure state machine. See
// docs/internals/protocol/rollouts.md, "Order of the steps".
//
//   send ──► poll ──► finished, rejected or lost
//    ▲        │ not started
//    │        ▼
//    └───── decide ──► fence ──► poll ──► decide ──► withdrawn
//     spare       needed       not started      needed

import { leaseTtlMs } from '@tserf/agent/experimental';
import {
  interruptedTwice,
  type MessageReply,
  type Rejection,
  type StepName,
  type StepOutcome,
} from '../protocol/messages.js';

/**
 * How long to tolerate an unresponsive plugin on a node whose lease is still valid. A separate
 * timeout is needed because the agent renews leases even if the plugin has stopped.
 */
export const pluginSilenceMs = 2 * leaseTtlMs;

/** What the coordinator does next. `isFenced` means that no earlier request can start the step. */
export type StepTask =
  /** Ask the node to start the step. */
  | { readonly type: 'send' }
  /** Ask the node for the state of the step. */
  | { readonly type: 'poll'; readonly isFenced: boolean }
  /** Find out whether the service can still spare the node. */
  | { readonly type: 'decide'; readonly isFenced: boolean }
  /** Replace the lease, which invalidates any delayed or replayed request. */
  | { readonly type: 'fence' }
  | { readonly type: 'pause'; readonly next: StepTask };

/** The result of a task. */
export type StepEvent =
  | { readonly type: 'replied'; readonly reply: StepReply }
  | { readonly type: 'silent'; readonly nowMs: number; readonly isGone: boolean }
  | { readonly type: 'decided'; readonly isSpare: boolean }
  | { readonly type: 'fenced'; readonly isFenced: boolean }
  | { readonly type: 'paused' };

export type StepReply = MessageReply<'step'> | MessageReply<'poll'>;

export interface ActiveStep {
  readonly status: 'active';
  readonly step: StepName;
  readonly task: StepTask;
  /** Whether the node has ever confirmed that the step has started. */
  readonly wasStarted: boolean;
  /** Set once the node has lost the started step in a restart, and again once it has restarted it. */
  readonly retry?: 'due' | 'started' | undefined;
  /** Undefined if the node responded to the last request. */
  readonly silentSinceMs: number | undefined;
}

export type EndedStep =
  | { readonly status: 'finished'; readonly outcome: StepOutcome }
  | { readonly status: 'rejected'; readonly rejection: Rejection }
  /** The node has stopped responding. */
  | { readonly status: 'lost'; readonly wasStarted: boolean }
  /** The step has not started and no longer can, so it may be planned again. */
  | { readonly status: 'withdrawn' };

export type StepState = ActiveStep | EndedStep;

/**
 * When an unacknowledged request is sent again. A step that takes the service down needs a new
 * decision, because other nodes may have stopped serving since the first one.
 */
const resending: Record<StepName, 'always' | 'if-not-started' | 'if-spare'> = {
  prepare: 'always',
  migrate: 'if-not-started',
  apply: 'if-spare',
  revert: 'if-spare',
  undo: 'if-spare',
};

const send = { type: 'send' } as const;
const poll = { type: 'poll', isFenced: false } as const;

/** @param isRepeated Whether the node may already have received a request for this step. */
export function initialStepState(step: StepName, isRepeated: boolean): StepState {
  const task = isRepeated ? retryOf(step) : send;
  return { status: 'active', step, task, wasStarted: false, silentSinceMs: undefined };
}

/** Returns the state after the current task has resulted in `event`. */
export function nextStepState(state: ActiveStep, event: StepEvent): StepState {
  const { task } = state;
  const isRequest = task.type === 'send' || task.type === 'poll';
  if (isRequest && event.type === 'replied')
    return afterReply({ ...state, silentSinceMs: undefined }, event.reply);
  if (isRequest && event.type === 'silent') return afterSilence(state, event);
  if (task.type === 'decide' && event.type === 'decided') {
    if (event.isSpare) return { ...state, task: send };
    return task.isFenced ? { status: 'withdrawn' } : { ...state, task: { type: 'fence' } };
  }
  // Poll once more, because the request may have arrived just before the lease was replaced.
  if (task.type === 'fence' && event.type === 'fenced')
    return { ...state, task: event.isFenced ? { type: 'poll', isFenced: true } : later(poll) };
  if (task.type === 'pause' && event.type === 'paused') return { ...state, task: task.next };
  throw new Error(`the task "${task.type}" cannot result in "${event.type}"`);
}

function afterReply(state: ActiveStep, reply: StepReply): StepState {
  switch (reply.status) {
    case 'done':
    case 'failed':
      return { status: 'finished', outcome: reply };
    case 'started':
    case 'running':
      return { ...state, task: poll, wasStarted: true, retry: state.retry && 'started' };
    case 'not-started':
      if (reply.declined !== undefined)
        return { ...state, task: whenNotStarted(state), wasStarted: false, retry: undefined };
      // A node doesn't journal its preparation, so only the coordinator can count those attempts.
      if ((state.step === 'prepare' || state.step === 'apply') && state.retry === 'started')
        return { status: 'finished', outcome: { status: 'failed', reason: interruptedTwice } };
      return { ...state, task: whenNotStarted(state), retry: state.wasStarted ? 'due' : undefined };
    case 'busy':
      return { ...state, task: later(retryOf(state.step)) };
    case 'rejected':
      return reply.code === 'lease-expired'
        ? { ...state, task: later(retryOf(state.step)) }
        : { status: 'rejected', rejection: reply };
  }
}

function whenNotStarted({ step, task }: ActiveStep): StepTask {
  switch (resending[step]) {
    case 'always':
      return later(send);
    case 'if-not-started':
      return send;
    case 'if-spare':
      return { type: 'decide', isFenced: task.type === 'poll' && task.isFenced };
  }
}

function afterSilence(
  state: ActiveStep,
  { nowMs, isGone }: Extract<StepEvent, { type: 'silent' }>,
): StepState {
  const { step, task, wasStarted, silentSinceMs = nowMs } = state;
  if (isGone || nowMs - silentSinceMs > pluginSilenceMs) return { status: 'lost', wasStarted };
  return { ...state, silentSinceMs, task: later(task.type === 'poll' ? task : retryOf(step)) };
}

function retryOf(step: StepName): StepTask {
  return resending[step] === 'always' ? send : poll;
}

function later(next: StepTask): StepTask {
  return { type: 'pause', next };
}
