import { z } from '@tserf/agent/plugin';
import { leaseTtlMs } from '../protocol/lease.js';
import type { Answer, Report, StepName } from '../protocol/messages.js';
import { type NodeState, nodeStates } from '../protocol/progress.js';
import { readSpec, type Spec } from '../protocol/spec.js';

/** What the coordinator knows of a node, also after a restart. */
export const savedNodeSchema = z.object({
  name: z.string(),
  state: z.enum(nodeStates),
  isConfirmed: z.boolean(),
  isUnavailable: z.boolean().default(false),
  hasRefused: z.boolean().default(false),
});

const steps: Readonly<Record<StepName, readonly [NodeState, good: NodeState, bad: NodeState]>> = {
  prepare: ['preparing', 'waiting', 'failed'],
  apply: ['working', 'done', 'failed'],
  check: ['checking', 'done', 'failed'],
  undo: ['undoing', 'undone', 'undo failed'],
};

/** A node in a rollout, as the coordinator sees it. */
export class RolloutNode {
  readonly name: string;
  state: NodeState = 'new';
  isConfirmed = false;
  /** Unlike a node that is away, it will not get the version later. */
  hasRefused = false;
  /** What it does now. */
  phase = '';
  /** Why it failed, or does not take part. */
  reason: string | undefined;
  /** What a command or the service printed. */
  output: string | undefined;
  /** Its last report; undefined if the last message got no answer. */
  report: Report | undefined;
  /** The specs in this answer. */
  actual: Spec | undefined;
  desired: Spec | undefined;
  /** Whether the last message got an answer, even an unreadable one. */
  hasAnswered = false;
  /** Its service is unavailable, or may become so at any moment because it is still applying another rollout's change. */
  isUnavailable = false;
  fencingToken = '';
  /** When its lease was last renewed. */
  heardMs = Number.NEGATIVE_INFINITY;
  readonly #rollout: string;
  #startedMs: number;

  constructor(name: string, rollout: string, nowMs: number) {
    this.name = name;
    this.#rollout = rollout;
    this.#startedMs = nowMs;
  }

  /** Whether its lease belongs to this rollout, by its last answer. */
  get holdsLease(): boolean {
    return this.report?.owner?.rollout === this.#rollout;
  }

  /** The step that it is in. */
  get step(): StepName | undefined {
    const names = Object.keys(steps) as StepName[];
    return names.find((name) => steps[name][0] === this.state);
  }

  /** Why there is no report. */
  get silence(): string {
    return this.hasAnswered ? 'runs another version of tserf' : 'did not answer';
  }

  start(step: StepName, nowMs: number): void {
    this.state = steps[step][0];
    this.phase = '';
    this.#startedMs = nowMs;
  }

  leaveOut(reason: string): void {
    this.state = 'absent';
    this.reason = reason;
  }

  refuse(reason: string): void {
    this.hasRefused = true;
    this.leaveOut(reason);
  }

  hear(answer: Answer | undefined, resource: string, nowMs: number): void {
    this.report = answer?.reports?.[resource];
    this.actual = readSpec(this.report?.actual);
    this.desired = readSpec(this.report?.desired);
    this.hasAnswered = answer !== undefined;
    this.fencingToken = this.report?.fencingToken ?? this.fencingToken;
    if (this.holdsLease) this.heardMs = nowMs;
    // A lost answer does not make a node available again.
    if (this.report !== undefined)
      this.isUnavailable = this.report.isUnavailable || this.#changesForOthers(this.report);
  }

  #changesForOthers({ step }: Report): boolean {
    const [rollout, name] = step?.key.split(' ') ?? [];
    return step?.result === 'running' && rollout !== this.#rollout && name !== 'prepare';
  }

  /** Whether its lease was renewed recently. */
  hasFreshLease(nowMs: number): boolean {
    return nowMs - this.heardMs < leaseTtlMs / 2;
  }

  /** Finishes the step if the last report says so. */
  follow(): void {
    const { key, result, phase = '', reason = 'it failed', output } = this.report?.step ?? {};
    if (key !== `${this.#rollout} ${this.step}`) return;
    this.phase = phase;
    this.output = output;
    if (result !== 'running') this.finish(result === 'failed' ? reason : undefined);
  }

  /** A silent node fails after a while, or as soon as the cluster knows that it has failed. One that has left may be restarting. */
  miss(hasFailed: boolean, nowMs: number): void {
    const isLost = nowMs - Math.max(this.heardMs, this.#startedMs) > leaseTtlMs;
    // A coordinator that has just started takes all other members for failed ones.
    const isGone = hasFailed && Number.isFinite(this.heardMs);
    if (!isGone && !isLost) return;
    // A dead node must not keep its slot in the batch.
    this.isUnavailable = false;
    // Nothing has changed there, and it gets the version when it returns.
    if (this.step === 'prepare') this.leaveOut(this.silence);
    else this.finish(this.silence);
  }

  /** Finishes the step. */
  finish(problem?: string): void {
    const { step } = this;
    if (step === undefined) return;
    const [, good, bad] = steps[step];
    this.state = problem === undefined ? good : bad;
    this.reason = problem;
    this.phase = '';
    this.isConfirmed = step === 'check';
  }
}

/**
 * The nodes to poll in a round. Polling slows down nodes that fetch and unpack, and the rollout waits for all of them anyway. So they
 * are polled round-robin, unless a step has just started or finished (`hasChanged`).
 */
export function toAsk(nodes: readonly RolloutNode[], hasChanged: boolean): readonly RolloutNode[] {
  // A restarted coordinator sends its first renewal before it has met the members. The leases may not last until the next one.
  const isUnheard = ({ state, heardMs }: RolloutNode) =>
    state !== 'absent' && !Number.isFinite(heardMs);
  const busy = nodes.filter(
    (node) => node.isUnavailable || node.step !== undefined || isUnheard(node),
  );
  const canWait = busy.filter(
    ({ step, isUnavailable, holdsLease }) => step === 'prepare' && holdsLease && !isUnavailable,
  );
  const [, ...skipped] = hasChanged
    ? []
    : canWait.sort((one, other) => one.heardMs - other.heardMs);
  return busy.filter((node) => !skipped.includes(node));
}
