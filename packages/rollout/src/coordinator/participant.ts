import {
  type LeaseHolder,
  type LeaseResult,
  type LeaseScope,
  leaseTtlMs,
  NodeLease,
  renewMs,
  z,
} from '@tserf/agent/plugin';
import { inBackground, type RolloutHost } from '../host/host.js';
import { Wakeup } from '../host/wakeup.js';
import { clipReason } from '../protocol/limits.js';
import type { Rejection, StepName, StepOutcome } from '../protocol/messages.js';
import { type NodeProgress, type NodeState, nodeStates } from '../protocol/progress.js';
import type { RolloutKey } from '../protocol/rollout-key.js';
import type { Spec } from '../protocol/spec.js';
import type { Availability, NodeStep, PlanNode } from './plan.js';
import { RolloutError } from './rollout-error.js';

/** How old a report may be when a step relies on it. */
const recentMs = 3_000;

/** Interval between requests to a node whose state is about to change, or that is silent or busy. */
export const retryMs = 500;

/** A node that has left may only be restarting its agent. */
const restartMs = 10_000;

/** How long the plugin may be absent on a node that keeps its lease. The agent renews that, even if the plugin has stopped. */
export const pluginSilenceMs = 2 * leaseTtlMs;

const runningStates = {
  prepare: 'preparing',
  apply: 'applying',
  check: 'checking',
  undo: 'undoing',
} as const satisfies Record<NodeStep, NodeState>;

const finishedStates = {
  prepare: { done: 'waiting', failed: 'failed' },
  apply: { done: 'done', failed: 'failed' },
  check: { done: 'done', failed: 'failed' },
  undo: { done: 'undone', failed: 'undo-failed' },
} as const satisfies Record<NodeStep, Record<StepOutcome['status'], NodeState>>;

/** The steps that take a service out, with the state from which they start. */
const statesBefore: Partial<Record<NodeStep, NodeState>> = { apply: 'waiting', undo: 'done' };

/** What the coordinator knows of a node, also after a restart. */
export const participantSchema = z.object({
  name: z.string(),
  /** Missing for a bystander. */
  state: z.enum(nodeStates).optional(),
  service: z.string().optional(),
  reason: z.string().optional(),
  isCanary: z.boolean().default(false),
  isConfirmed: z.boolean().default(false),
  /** Its service was down before this rollout changed it. */
  wasDown: z.boolean().default(false),
  wasGone: z.boolean().default(false),
  /** It was down when the rollout began, but other nodes remember that it runs the service. */
  isLostPeer: z.boolean().default(false),
  token: z.string().optional(),
});

export type ParticipantRecord = z.output<typeof participantSchema>;

/** What the participants of a rollout share. */
export interface RolloutContext {
  readonly host: RolloutHost;
  readonly spec: Spec;
  readonly key: RolloutKey;
  readonly scope: LeaseScope;
  readonly holder: LeaseHolder;
  /** Whether the availability rule allows this node to go out now. */
  canSpare(node: Participant): Promise<boolean>;
  /** Something has happened that may change the next decision. */
  changed(): void;
  /** The rollout cannot continue. */
  interrupt(error: RolloutError): void;
}

/** One node in a rollout, as its coordinator sees it. It keeps the node's lease alive, and drives one step at a time. */
export class Participant implements PlanNode {
  readonly name: string;
  readonly service: string | undefined;
  readonly isLostPeer: boolean;
  readonly lease: NodeLease;
  state: NodeState | undefined;
  isCanary: boolean;
  isConfirmed: boolean;
  wasGone: boolean;
  /** Why it has rejected the spec. */
  rejection: Rejection | undefined;
  readonly #context: RolloutContext;
  readonly #wakeup: Wakeup;
  #wasDown: boolean;
  #phase: string | undefined;
  #reason: string | undefined;
  #output: string | undefined;
  #heardMs: number;
  /** A coordinator that has just started takes all other members for failed ones, until it has met them. */
  #wasSeenAlive = false;
  /** Its agent has reported the service of this target at least once. */
  #hasReported = false;
  /** Since when it no longer does. */
  #unreportedMs: number | undefined;
  #isStopped = false;

  constructor(context: RolloutContext, record: ParticipantRecord) {
    const { host, scope, holder } = context;
    this.name = record.name;
    this.state = record.state;
    this.service = record.service;
    this.isCanary = record.isCanary;
    this.isConfirmed = record.isConfirmed;
    this.wasGone = record.wasGone;
    this.isLostPeer = record.isLostPeer;
    this.lease = new NodeLease(host, record.name, scope, holder);
    this.lease.token = record.token;
    this.#context = context;
    this.#wakeup = new Wakeup(host);
    this.#wasDown = record.wasDown;
    this.#reason = record.reason;
    this.#heardMs = host.nowMs();
  }

  get record(): ParticipantRecord {
    const { name, state, service, isCanary, isConfirmed, wasGone, isLostPeer } = this;
    const own = { reason: this.#reason, wasDown: this.#wasDown, token: this.lease.token };
    return { name, state, service, isCanary, isConfirmed, wasGone, isLostPeer, ...own };
  }

  /** Undefined for a bystander. */
  get progress(): NodeProgress | undefined {
    const { name, state } = this;
    return state && { name, state, phase: this.#phase, reason: this.#reason, output: this.#output };
  }

  /** The step that it is in. */
  get step(): NodeStep | undefined {
    return (Object.keys(runningStates) as NodeStep[]).find(
      (step) => runningStates[step] === this.state,
    );
  }

  get isRecent(): boolean {
    return this.#context.host.nowMs() - this.lease.confirmedMs < recentMs;
  }

  /** Whether it has died, left, or been silent for as long as a lease lasts. It may come back. */
  get isGone(): boolean {
    if (this.wasGone) return true;
    if (this.lease.isFresh) return false;
    const { host } = this.#context;
    const silentMs = host.nowMs() - this.#heardMs;
    const status = this.#wasSeenAlive ? host.member(this.name)?.status : 'alive';
    if (status === 'failed') return true;
    // A step may restart the agent, which then leaves for a while.
    const mayReturn = status === 'alive' || this.state === 'applying' || this.state === 'undoing';
    return silentMs > (mayReturn ? leaseTtlMs : restartMs);
  }

  availability(service: string | undefined): Availability | undefined {
    const { lease, state } = this;
    const isOwn = state !== undefined && service === this.service;
    const reported =
      (service === undefined ? undefined : lease.availability(service)) ??
      (isOwn ? this.#assumedAvailability : undefined);
    const mayRun = isOwn || (state === undefined && service !== undefined);
    if (this.wasGone) return mayRun ? 'gone' : undefined;
    // A restarted coordinator has no reports yet.
    const isUnheard = mayRun && lease.confirmedMs === Number.NEGATIVE_INFINITY;
    if (lease.isFresh || (reported === undefined && !isUnheard)) return reported;
    return this.isGone ? 'gone' : 'unknown';
  }

  /** Renews or acquires the lease, which also refreshes the node's report. */
  async keepLease(): Promise<LeaseResult> {
    const { host } = this.#context;
    const result = await this.lease.keep();
    this.#wasSeenAlive ||= host.member(this.name)?.status === 'alive';
    if (this.service !== undefined && this.lease.availability(this.service) !== undefined) {
      this.#hasReported = true;
      this.#unreportedMs = undefined;
    } else if (this.#hasReported) this.#unreportedMs ??= host.nowMs();
    if (result.status !== 'silent') this.#heardMs = host.nowMs();
    return result;
  }

  /** Keeps the lease in the background until `stop`. */
  startRenewing(): void {
    if (!this.wasGone) inBackground(this.#context.host, this.#renewContinuously());
  }

  /** Asks for a new report soon. */
  refresh(): void {
    this.#wakeup.notify();
  }

  stop(): void {
    this.#isStopped = true;
    this.#wakeup.notify();
  }

  /** Binds a message to the node's present lease. */
  grant(type: 'admit' | StepName) {
    const { key, spec } = this.#context;
    const fencingToken = this.lease.token ?? 'none';
    return { fencingToken, proof: key.prove(spec.id, { type, node: this.name, fencingToken }) };
  }

  /** Has a target verify the spec, and notes whether it has to change. */
  async admit(): Promise<'answered' | 'verifying' | 'silent'> {
    const { host, spec } = this.#context;
    const verifies = this.state === 'queued';
    const input = { envelope: spec.envelope, verifies, ...this.grant('admit') };
    const { reply } = await host.ask(this.name, 'admit', input);
    if (reply === undefined) return 'silent';
    if (reply.status === 'verifying') return 'verifying';
    if (reply.status === 'rejected' && reply.code === 'lease-expired') {
      await this.keepLease();
      return 'silent';
    }
    if (reply.status === 'rejected') this.#reject(reply);
    else if (reply.holds === 'nothing') this.#leaveOut('skipped', 'it has no release yet');
    else if (this.state === 'queued') {
      // A rollout also repairs drift, and restarts a service that is down.
      if (reply.holds === 'intact' && this.availability(this.service) !== 'down')
        this.state = 'unchanged';
    } else if (reply.holds === 'other' && this.#isSettled && !spec.isRestart)
      this.#leaveOut('skipped', 'it has lost the version');
    return 'answered';
  }

  /** Gives up on a target that has not started to change. It reconciles when it can. */
  skip(): void {
    const status = this.#context.host.member(this.name)?.status;
    if (status === 'alive') this.#leaveOut('unreachable', 'it does not answer');
    else this.#leaveOut('skipped', status === 'failed' ? 'it has failed' : 'it has left');
  }

  /** Enters a step. The node is told by `run`, after the coordinator has saved that. */
  begin(step: NodeStep): void {
    if (step === 'prepare' || step === 'apply')
      this.#wasDown = this.availability(this.service) === 'down';
    this.state = runningStates[step];
    this.#phase = undefined;
  }

  /** Drives the step that the node is in, in the background. With `isRepeated`, the node may have been told before. */
  run(sources: readonly string[], { isRepeated = false } = {}): void {
    const { step } = this;
    if (step !== undefined)
      inBackground(this.#context.host, this.#drive(step, sources, isRepeated));
  }

  /**
   * For a target whose agent does not report its service. That is normal before the first version of a file has arrived. Later, it means
   * that the plugin is restarting, or that a reload has removed the plugin or the resource, so nothing may rely on the node.
   */
  get #assumedAvailability(): Availability {
    if (this.#unreportedMs === undefined) return 'serving';
    return this.#context.host.nowMs() - this.#unreportedMs > pluginSilenceMs ? 'empty' : 'pending';
  }

  get #isSettled(): boolean {
    return this.state === 'done' || this.state === 'unchanged';
  }

  async #drive(step: NodeStep, sources: readonly string[], isRepeated: boolean): Promise<void> {
    const { host, spec } = this.#context;
    const name = { resource: spec.resource, rollout: spec.id, step };
    const stateBefore = statesBefore[step];
    // Such a step is not repeated blindly, because the other nodes may have stopped serving since it was decided.
    const isGuarded = stateBefore !== undefined;
    let isPolling = isGuarded && isRepeated;
    let wasStarted = false;
    let isVoid = false;
    let silentSinceMs: number | undefined;
    while (!this.#isStopped && this.step === step) {
      const { reply } = isPolling
        ? await host.ask(this.name, 'poll', name)
        : await host.ask(this.name, 'step', {
            ...name,
            ...this.grant(step),
            sources: [...sources],
          });
      if (this.step !== step) break;
      silentSinceMs = reply === undefined ? (silentSinceMs ?? host.nowMs()) : undefined;
      const isMute = silentSinceMs !== undefined && host.nowMs() - silentSinceMs > pluginSilenceMs;
      if (reply?.status === 'done' || reply?.status === 'failed') {
        // The next decision needs the state of the service after the step. A request that is in flight may be older.
        if (step !== 'prepare') await this.keepLease().then(() => this.keepLease());
        this.#finish(step, reply);
      } else if (reply?.status === 'started' || reply?.status === 'running') {
        isPolling = true;
        wasStarted = true;
        if (reply.status === 'running') this.#phase = reply.phase && clipReason(reply.phase);
      } else if (reply?.status === 'rejected' && reply.code !== 'lease-expired') {
        this.#reject(reply);
      } else if (reply === undefined && (this.isGone || isMute)) {
        // A node that dies in the middle of a change may have been killed by it.
        const reason = 'it stopped answering during the change';
        if (wasStarted && step !== 'prepare') this.#finish(step, { status: 'failed', reason });
        else this.skip();
      } else if (reply?.status === 'not-started' && isGuarded) {
        // The step is withdrawn only if it had not started by the time that its proof became void.
        if (await this.#context.canSpare(this)) {
          isPolling = false;
          isVoid = false;
        } else if (!isVoid) isVoid = await this.#replaceLease();
        else if (this.step === step) this.state = stateBefore;
      } else {
        isPolling = isGuarded || (isPolling && reply === undefined);
        if (reply?.status === 'busy') this.#phase = 'finishing an earlier change';
        this.refresh();
        await host.pause(retryMs);
      }
    }
    this.refresh();
    this.#context.changed();
  }

  /** Gets a new fencing token, so that a delayed or recorded step cannot start anymore. Resolves to whether that has worked. */
  async #replaceLease(): Promise<boolean> {
    await this.lease.release();
    if (!this.#isStopped) await this.keepLease();
    if (this.lease.isFresh) return true;
    await this.#context.host.pause(retryMs);
    return false;
  }

  #finish(step: NodeStep, outcome: StepOutcome): void {
    this.state = finishedStates[step][outcome.status];
    this.#phase = undefined;
    this.isConfirmed = step === 'check';
    if (outcome.status === 'done') return;
    // If a restart has cured the node on its previous version, the new one is to blame after all.
    if (this.state === 'failed' && this.#wasDown && !outcome.isRestored) this.state = 'still-down';
    this.#reason = clipReason(outcome.reason);
    this.#output = outcome.output;
  }

  #reject(rejection: Rejection): void {
    const { code, message } = rejection;
    const hasChanged =
      this.state === 'done' || this.state === 'checking' || this.state === 'undoing';
    if (code === 'superseded')
      this.#context.interrupt(new RolloutError('interrupted', code, `${this.name}: ${message}`));
    this.rejection = rejection;
    // The machine was recreated, or has given up on the rollout while it was cut off.
    if (code === 'unknown-rollout' || code === 'finished' || code === 'superseded' || hasChanged)
      this.#leaveOut('skipped', message);
    else this.#leaveOut('rejected', message);
  }

  #leaveOut(state: NodeState, reason: string): void {
    this.state = state;
    this.#phase = undefined;
    this.#reason = clipReason(reason);
  }

  async #renewContinuously(): Promise<void> {
    const { host, scope, changed, interrupt } = this.#context;
    let needsAdmission = false;
    // The first pause is random, to spread the renewals of many nodes.
    for (let pauseMs = renewMs * (0.5 + host.random() / 2); !this.#isStopped; pauseMs = renewMs) {
      const states = [this.service, ...scope.services].map((service) => this.availability(service));
      const isSettling = this.step === undefined && states.some(isUnsettled);
      const isSoon = isSettling || needsAdmission || !this.lease.isFresh;
      await this.#wakeup.sleep(isSoon ? (this.isGone ? recentMs : retryMs) : pauseMs);
      if (this.#isStopped) return;
      const result = await this.keepLease();
      // After a restart of this agent, the node may still count its own earlier lease.
      if (result.status === 'held' && result.by.id !== this.#context.spec.id) {
        const reason = `${this.name} is now leased to ${result.by.description}`;
        interrupt(new RolloutError('interrupted', 'lease-lost', reason));
      }
      // A new lease means that the node has restarted or was cut off, so it may have changed.
      needsAdmission ||= result.status === 'granted';
      if (needsAdmission && this.lease.isFresh)
        needsAdmission = this.#isSettled && (await this.admit()) !== 'answered';
      if (this.isGone && (this.state === 'queued' || this.state === 'waiting')) this.skip();
      changed();
    }
  }
}

function isUnsettled(availability: Availability | undefined): boolean {
  return availability === 'pending' || availability === 'changing';
}
