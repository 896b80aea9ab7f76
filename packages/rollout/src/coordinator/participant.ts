import {
  isFaulty,
  isOutOfService,
  isUnsettled,
  type LeaseHolder,
  type LeaseResult,
  type LeaseScope,
  leaseTtlMs,
  NodeLease,
  type ObservedAvailability,
  renewMs,
} from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { Wakeup } from '../host/wakeup.js';
import { isLasting } from '../protocol/authorize.js';
import { type Impact, impactSchema } from '../protocol/impact.js';
import { clipReason } from '../protocol/limits.js';
import type { MessageReply, Rejection, StepOutcome } from '../protocol/messages.js';
import { type NodeProgress, type NodeState, nodeStates } from '../protocol/progress.js';
import type { RolloutKey } from '../protocol/rollout-key.js';
import type { RolloutSpec } from '../protocol/spec.js';
import { availabilityFor } from './availability.js';
import { notResponding } from './classify.js';
import { type NodeStep, type PlanNode, statesBefore } from './plan.js';
import { RolloutError } from './rollout-error.js';
import { retryMs, StepDriver } from './step-driver.js';
import { type EndedStep, pluginSilenceMs, type StepReply } from './step-machine.js';
import { afterObservation, unobserved } from './watch.js';

/** Maximum age of a node's report for it to be used when deciding to start a step. */
const recentMs = 3_000;

/** How long a reply shows that a node is only being watched. A new one is due every half second. */
const watchedMs = 1_000;

/** Grace period for a node that has left, since it may just be restarting its agent. */
const restartMs = 10_000;

/** How long the commit waits for a load balancer that is slow or restarting to confirm a node. */
const confirmationMs = 10_000;

const notNeeded = { status: 'not-needed' } as const;

const runningStates = {
  prepare: 'preparing',
  apply: 'applying',
  revert: 'reverting',
  undo: 'undoing',
} as const satisfies Record<NodeStep, NodeState>;

const finishedStates = {
  prepare: { done: 'waiting', failed: 'failed' },
  apply: { done: 'done', failed: 'failed' },
  revert: { done: 'failed', failed: 'failed' },
  undo: { done: 'undone', failed: 'undo-failed' },
} as const satisfies Record<NodeStep, Record<StepOutcome['status'], NodeState>>;

/** The coordinator's record of a node, which persists across restarts. */
export const participantSchema = z.object({
  name: z.string(),
  /** Undefined for a bystander. */
  state: z.enum(nodeStates).optional(),
  service: z.string().optional(),
  reason: z.string().optional(),
  impact: impactSchema.optional(),
  leftover: z.string().optional(),
  isUnconfirmed: z.boolean().default(false),
  isCanary: z.boolean().default(false),
  isRefusing: z.boolean().default(false),
  wasDown: z.boolean().default(false),
  wasGone: z.boolean().default(false),
  needsLease: z.boolean(),
  hasReported: z.boolean().default(false),
  token: z.string().optional(),
});

export type ParticipantRecord = z.output<typeof participantSchema>;

/** State shared by all participants of a rollout. */
export interface ParticipantContext {
  readonly host: RolloutHost;
  readonly spec: RolloutSpec;
  readonly key: RolloutKey;
  readonly scope: LeaseScope;
  readonly holder: LeaseHolder;
  /** How often a node that has the version reports. */
  readonly watchMs: number;
  /** Whether the availability rule still allows the step that this node was chosen for. */
  mayStart(node: Participant): Promise<boolean>;
  /** Whether this node may go out of service now, to roll back the step that it is running. */
  mayHalt(node: Participant): Promise<boolean>;
  /** Whether the rollout has failed or was canceled, so that nodes should stop applying it. */
  isUndoing(): boolean;
  /** Signals a change that may affect the next decision. */
  changed(): void;
  /** Stops the rollout because it cannot continue. */
  interrupt(error: RolloutError): void;
  /** Interrupts the rollout if `work` rejects, because it would otherwise wait for it forever. */
  inBackground(work: Promise<void>): void;
}

/**
 * The coordinator's view of one node in a rollout. It keeps the node's lease alive and drives one
 * step at a time.
 */
export class Participant implements PlanNode {
  readonly name: string;
  service: string | undefined;
  readonly lease: NodeLease;
  readonly steps: StepDriver;
  state: NodeState | undefined;
  isCanary: boolean;
  isRefusing: boolean;
  wasDown: boolean;
  wasGone: boolean;
  /**
   * Whether the rollout keeps a lease on this node. A node that is skipped for maintenance counts as
   * gone, but is leased if it responds, so that no other rollout can start there.
   */
  needsLease: boolean;
  impact: Impact | undefined;
  /** Why visitors may still reach the instance that the node's last step has replaced. */
  leftover: string | undefined;
  /** Whether the version was committed without any load balancer confirming that it uses the node. */
  isUnconfirmed: boolean;
  /** Why the node rejected the spec. */
  rejection: Rejection | undefined;
  readonly #context: ParticipantContext;
  readonly #wakeup: Wakeup;
  #phase: string | undefined;
  #remark: string | undefined;
  #reason: string | undefined;
  #output: string | undefined;
  /** What the operator should know if the node ends up with the version. */
  #caveat: string | undefined;
  #lastHeardMs: number;
  /**
   * Whether this node has been seen alive. A freshly started coordinator considers all other
   * members failed until it hears from them.
   */
  #wasSeenAlive = false;
  /** Whether this target's agent has ever reported its service. */
  #hasReported: boolean;
  /** When the agent stopped reporting the service. */
  #unreportedMs: number | undefined;
  /** Since when the node has had the version, and has reported that no load balancer confirms it. */
  #unconfirmedMs: number | undefined;
  #watchedUntilMs = 0;
  #watch = unobserved;
  /** Whether the node may have a health check that its agent doesn't run. */
  #needsCheck = true;
  /** Whether the node got a new lease while it had the version, and may have lost the version. */
  #needsAdmission = false;
  readonly #stopping = new AbortController();

  constructor(context: ParticipantContext, record: ParticipantRecord) {
    const { host, scope, holder } = context;
    this.name = record.name;
    this.state = record.state;
    this.service = record.service;
    this.impact = record.impact;
    this.leftover = record.leftover;
    this.isUnconfirmed = record.isUnconfirmed;
    this.isCanary = record.isCanary;
    this.isRefusing = record.isRefusing;
    this.wasGone = record.wasGone;
    this.needsLease = record.needsLease;
    this.lease = new NodeLease(host, record.name, scope, holder);
    this.lease.token = record.token;
    this.steps = new StepDriver(this, {
      ...context,
      signal: this.#stopping.signal,
      mayStart: () => context.mayStart(this),
      mayHalt: () => context.mayHalt(this),
    });
    this.#context = context;
    this.#wakeup = new Wakeup(host);
    this.wasDown = record.wasDown;
    this.#hasReported = record.hasReported;
    this.#reason = record.reason;
    this.#lastHeardMs = host.nowMs();
  }

  get record(): ParticipantRecord {
    const { name, state, service, isCanary, wasDown, wasGone, needsLease } = this;
    const own = {
      isRefusing: this.isRefusing,
      impact: this.impact,
      leftover: this.leftover,
      isUnconfirmed: this.isUnconfirmed,
      reason: this.#reason,
      hasReported: this.#hasReported,
      token: this.lease.token,
    };
    return { name, state, service, isCanary, wasDown, wasGone, needsLease, ...own };
  }

  /** Undefined for a bystander. */
  get progress(): NodeProgress | undefined {
    const { name, state } = this;
    const reason = this.#reason ?? this.leftover ?? (this.#isSettled ? this.#caveat : undefined);
    return (
      state && {
        name,
        state,
        phase: this.#phase,
        remark: this.#remark,
        reason,
        output: this.#output,
      }
    );
  }

  /** The step that the node is currently running. */
  get step(): NodeStep | undefined {
    return (Object.keys(runningStates) as NodeStep[]).find(
      (step) => runningStates[step] === this.state,
    );
  }

  get recordType(): PlanNode['recordType'] {
    return this.#context.host.leases.recordOf(this.name)?.type;
  }

  get hasFailedCompanion(): boolean {
    return this.#watch.companionProblem !== undefined;
  }

  get wasEmpty(): boolean {
    const report = this.service === undefined ? undefined : this.lease.report(this.service);
    return report?.availability === 'empty' && this.availability(this.service) === 'unknown';
  }

  get isWatched(): boolean {
    return this.#context.host.nowMs() < this.#watchedUntilMs;
  }

  /** Whether a load balancer still gets time to confirm that it uses this node. */
  get awaitsBalancer(): boolean {
    const sinceMs = this.#unconfirmedMs;
    return sinceMs !== undefined && this.#context.host.nowMs() - sinceMs < confirmationMs;
  }

  get isRecent(): boolean {
    return this.#context.host.nowMs() - this.lease.confirmedMs < recentMs;
  }

  /**
   * Whether the node has failed, left, or been unresponsive for a full lease TTL. Such a node may
   * still come back later.
   */
  get isGone(): boolean {
    return this.wasGone || this.#hasDisappeared;
  }

  /**
   * Whether the node can be expected to respond. One that is skipped for maintenance usually can,
   * although it counts as gone.
   */
  get isReachable(): boolean {
    return this.needsLease && !this.#hasDisappeared;
  }

  get #hasDisappeared(): boolean {
    if (this.lease.isFresh) return false;
    const { host } = this.#context;
    const silentMs = host.nowMs() - this.#lastHeardMs;
    const status = this.#wasSeenAlive ? host.member(this.name)?.status : 'alive';
    // Losing a node that is changing or has changed fails the rollout, so gossip alone doesn't
    // decide that. A step or an upgrade may restart the agent, which looks like a failure if it is slow.
    if (status === 'alive' || this.state === 'applying' || this.#hasChanged)
      return silentMs > leaseTtlMs;
    return status === 'failed' || silentMs > restartMs;
  }

  availability(service: string | undefined): ObservedAvailability | undefined {
    const { lease, state } = this;
    const isOwn = state !== undefined && service === this.service;
    const report = service === undefined ? undefined : lease.report(service);
    const reported =
      (report && availabilityFor(this.#context.host, this.#context.spec, report)) ??
      (isOwn ? this.#assumedAvailability : undefined);
    const mayRun = isOwn || (state === undefined && service !== undefined);
    if (this.wasGone) return mayRun ? 'gone' : undefined;
    if (isOwn && lease.isFresh && this.#watch.problem !== undefined) return 'down';
    // Right after a coordinator restart, there is no report yet. Assume that the node may be
    // running the service.
    const isUnheard = mayRun && lease.confirmedMs === Number.NEGATIVE_INFINITY;
    if (lease.isFresh || (reported === undefined && !isUnheard)) return reported;
    return this.isGone ? 'gone' : 'unknown';
  }

  pools(service: string | undefined): readonly string[] | undefined {
    return service === undefined ? undefined : this.lease.report(service)?.pools;
  }

  /**
   * Whether the health of a node that has the version is known as of `ms`. A slow check or a lost
   * renewal doesn't void an earlier report, but a failed check or a stopped agent does.
   */
  hasReportedSince(ms: number): boolean {
    if (this.#trouble !== undefined) return true;
    const isPresent =
      this.lease.isFresh || this.#context.host.member(this.name)?.status === 'alive';
    const { passedMs, failedMs } = this.#watch;
    return isPresent && !this.#needsAdmission && passedMs >= ms && failedMs === undefined;
  }

  /** Counts the node as failed, because it has gone down or disappeared after its switch. */
  blame(): void {
    const what = this.isGone ? 'disappeared' : 'became unhealthy';
    this.#exclude('unhealthy', `${what} after its switch: ${this.#trouble}`);
  }

  /** Before the commit, stops reporting a node as fine that has the version but doesn't work. */
  noteTrouble(): void {
    const trouble = this.#trouble;
    const { availability, reason } = this.#report ?? {};
    if (this.isGone) this.skip();
    else if (trouble !== undefined)
      this.#exclude('still-down', `it has the version, but is down: ${trouble}`);
    else if (this.#unconfirmedMs !== undefined) {
      this.isUnconfirmed = true;
      this.#reason = clipReason(reason ?? 'no load balancer has confirmed that it uses this node');
    } else if (reason !== undefined && !isUnsettled(availability))
      this.#caveat = clipReason(reason);
  }

  /** Renews or acquires the lease, which also refreshes the node's report. */
  async keepLease(): Promise<LeaseResult> {
    const { host } = this.#context;
    const result = await this.lease.keep();
    this.#wasSeenAlive ||= host.member(this.name)?.status === 'alive';
    if (this.service !== undefined && this.lease.availability(this.service) !== undefined) {
      this.#hasReported = true;
      this.#unreportedMs = undefined;
    } else if (this.#mustReport) this.#unreportedMs ??= host.nowMs();
    if (result.status === 'granted' && this.#isSettled) this.#needsAdmission = true;
    if (result.status !== 'silent') this.#lastHeardMs = host.nowMs();
    return result;
  }

  /** Renews the lease in the background until `stop` is called. */
  startRenewing(): void {
    if (this.needsLease) this.#renewContinuously();
  }

  /** Schedules an early refresh of the node's report. */
  refresh(): void {
    this.#wakeup.notify();
  }

  stop(): void {
    this.#stopping.abort();
    this.#wakeup.notify();
  }

  /** Asks a target to verify the spec, and records whether it needs to change. */
  async admit(): Promise<'answered' | 'verifying' | 'silent'> {
    const { host, spec } = this.#context;
    const verifies = this.state === 'queued';
    const input = { envelope: spec.envelope, verifies, ...this.steps.grant('admit') };
    const { reply, mismatch } = await host.ask(this.name, 'admit', input);
    if (mismatch !== undefined && this.state === 'queued') {
      this.#exclude('unreachable', mismatch);
      return 'answered';
    }
    if (reply === undefined) return 'silent';
    if (reply.status === 'verifying') return 'verifying';
    if (reply.status === 'rejected' && reply.code === 'lease-expired') {
      await this.keepLease();
      return 'silent';
    }
    if (reply.status === 'rejected') this.#reject(reply);
    else if (reply.holds === 'nothing' && this.state !== 'done')
      this.#exclude('skipped', 'it has no release yet');
    else if (this.state === 'queued') {
      // Only treat the node as up to date if its files are intact and its service is not down,
      // because a rollout also repairs drift and restarts services that are down.
      if (reply.holds === 'intact' && !isFaulty(this.availability(this.service)))
        this.state = 'unchanged';
      this.impact = reply.impact;
      this.#caveat = reply.damage && clipReason(`repaired, because ${reply.damage}`);
    } else if (reply.holds === (spec.type === 'restart' ? 'nothing' : 'other') && this.#isSettled)
      this.#exclude(this.state === 'done' ? 'failed' : 'skipped', 'it no longer has the version');
    return 'answered';
  }

  /** Gives up on a target that has not started changing. It will reconcile later. */
  skip(): void {
    const status = this.#context.host.member(this.name)?.status;
    if (status === 'alive') this.#exclude('unreachable', notResponding);
    else this.#exclude('skipped', status === 'failed' ? 'it has failed' : 'it has left');
  }

  /**
   * Marks a step as started. The node is not notified until `run` is called, after the coordinator
   * has persisted the new state.
   */
  begin(step: NodeStep): void {
    if (step === 'prepare' || step === 'apply')
      this.wasDown = isFaulty(this.availability(this.service));
    // A node without visitors has no need to overlap, and would decline to.
    if (this.impact?.type === 'overlap' && isOutOfService(this.availability(this.service)))
      this.impact = undefined;
    this.#watchedUntilMs = 0;
    this.state = runningStates[step];
    this.#phase = undefined;
  }

  /**
   * Drives the current step in the background. `isRepeated` means that the node may already have
   * received the request for this step.
   */
  run(sources: readonly string[], { isRepeated = false } = {}): void {
    const { step } = this;
    if (step !== undefined) this.#context.inBackground(this.#run(step, sources, isRepeated));
  }

  /**
   * The availability to assume for a target whose agent does not report its service. If a report
   * is due, either the plugin is restarting or a reload removed the plugin or the resource, so the
   * node cannot be relied on.
   */
  get #assumedAvailability(): ObservedAvailability {
    if (!this.#mustReport) return 'serving';
    if (this.#unreportedMs === undefined || this.#isSettled) return 'pending';
    return this.#context.host.nowMs() - this.#unreportedMs > pluginSilenceMs ? 'empty' : 'pending';
  }

  /** A target with a service reports it, unless it has yet to prepare a file's first version. */
  get #mustReport(): boolean {
    const { service, state, rejection } = this;
    if (service === undefined) return false;
    if (this.#hasReported) return true;
    if (state === 'rejected' && rejection !== undefined) return rejection.code === 'not-a-target';
    return state !== 'queued' && state !== 'preparing';
  }

  get #isSettled(): boolean {
    return this.state === 'done' || this.state === 'unchanged';
  }

  get #hasChanged(): boolean {
    return ['done', 'unhealthy', 'reverting', 'undoing'].includes(this.state ?? '');
  }

  get #report() {
    return this.service === undefined ? undefined : this.lease.report(this.service);
  }

  /** Why the node is down or gone, if it is. */
  get #trouble(): string | undefined {
    if (this.isGone) return 'it stopped responding';
    if (!isFaulty(this.availability(this.service))) return this.#watch.companionProblem;
    return this.#watch.problem ?? this.#report?.reason ?? 'its service is down';
  }

  /** Evaluates the renewal that a node with the version has just responded to. */
  async #observe(): Promise<void> {
    const { state } = this;
    const atMs = this.lease.confirmedMs;
    const report = this.#report;
    const isUnclear = this.#needsAdmission || (report === undefined && this.#mustReport);
    const availability = isUnclear ? 'pending' : (report?.availability ?? 'serving');
    const check = availability === 'empty' ? notNeeded : await this.#check();
    if (this.state !== state) return;
    this.#watch = afterObservation(this.#watch, { ...report, atMs, availability, check });
    if (this.#watch.doubtedMs === undefined) this.wasDown = false;
    this.#unconfirmedMs = report?.isUnconfirmed ? (this.#unconfirmedMs ?? atMs) : undefined;
  }

  async #check(): Promise<MessageReply<'check'>> {
    if (!this.#needsCheck) return notNeeded;
    const { host, spec } = this.#context;
    const input = { resource: spec.resource, rollout: spec.id, service: this.service };
    const { reply } = await host.ask(this.name, 'check', input);
    this.#needsCheck = reply?.status !== 'not-needed';
    if (reply?.status !== 'moved') return reply ?? { status: 'running' };
    // The lease may not cover the new service, so from now on, only `check` watches the node.
    this.service = undefined;
    return { status: 'running' };
  }

  async #run(step: NodeStep, sources: readonly string[], isRepeated: boolean): Promise<void> {
    const end = await this.steps.drive(step, {
      sources,
      failure: this.#reason,
      isRepeated,
      isWanted: () => this.step === step,
      onReply: (reply) => this.#noteReply(reply),
    });
    if (end !== undefined) await this.#conclude(step, end);
    this.refresh();
    this.#context.changed();
  }

  #noteReply(reply: StepReply): void {
    const { host, changed } = this.#context;
    if (reply.status === 'running') this.#phase = reply.phase && clipReason(reply.phase);
    if (reply.status === 'busy') this.#phase = 'finishing an earlier change';
    if (reply.status === 'not-started') this.impact = reply.declined ?? this.impact;
    const isWatched = reply.status === 'running' && reply.isWatched;
    if (isWatched && !this.isWatched) changed();
    this.#watchedUntilMs = isWatched ? host.nowMs() + watchedMs : 0;
  }

  async #conclude(step: NodeStep, end: EndedStep): Promise<void> {
    switch (end.status) {
      case 'finished':
        // The next decision needs the service's state as of after the step. Renew the lease twice,
        // because the first call may reuse a request that was sent before the step finished.
        if (step !== 'prepare') await this.keepLease().then(() => this.keepLease());
        return this.#finish(step, end.outcome);
      case 'rejected':
        return this.#reject(end.rejection);
      case 'lost':
        if (step === 'revert') return this.#abandonRevert('it stopped responding');
        if (!end.wasStarted || step === 'prepare') return this.skip();
        // `decideUpdate` stops a rollback for a node that is gone, but not for a silent plugin.
        if (step === 'apply' && this.#context.spec.type === 'rollback') {
          const reason = `${this.name} stopped responding during the change`;
          this.#context.interrupt(new RolloutError('failed', 'node-failed', reason));
        }
        // If a node dies in the middle of a change, count that as a failure, since the change may
        // have caused it.
        return this.#finish(step, {
          status: 'failed',
          reason: 'it stopped responding during the change',
        });
      case 'withdrawn':
        this.state = statesBefore[step];
    }
  }

  #finish(step: NodeStep, outcome: StepOutcome): void {
    this.state = finishedStates[step][outcome.status];
    this.#watch = unobserved;
    this.#phase = undefined;
    this.leftover = undefined;
    if (outcome.remark !== undefined) this.#remark = clipReason(outcome.remark);
    if (outcome.status === 'done') {
      this.impact = outcome.impact;
      this.leftover = outcome.leftover && clipReason(outcome.leftover);
      return;
    }
    if (outcome.halted !== undefined && this.#context.isUndoing()) {
      this.state = outcome.halted === 'untouched' ? 'waiting' : outcome.halted;
      if (outcome.halted !== 'undo-failed') return;
    }
    // Don't blame the new version if the node was already down. The exception is a node that
    // recovered after being restored to its previous version, which shows that the new version is
    // at fault.
    const isExcused = this.wasDown && !outcome.isRestored && step !== 'revert';
    if (this.state === 'failed' && isExcused) this.state = 'still-down';
    this.#reason = clipReason(outcome.reason);
    this.#output = outcome.output;
  }

  #reject(rejection: Rejection): void {
    const { code, message } = rejection;
    if (code === 'superseded')
      this.#context.interrupt(new RolloutError('interrupted', code, `${this.name}: ${message}`));
    this.rejection = rejection;
    if (this.state === 'done')
      this.#exclude('unhealthy', `dropped out after its switch: ${message}`);
    else if (this.state === 'unhealthy' || this.state === 'reverting') this.#abandonRevert(message);
    // In these cases, the node was recreated, or it abandoned the rollout during a network
    // partition. Report it as skipped rather than rejected.
    else if (
      code === 'unknown-rollout' ||
      code === 'finished' ||
      code === 'superseded' ||
      this.#hasChanged
    )
      this.#exclude('skipped', message);
    else this.#exclude('rejected', message);
    this.isRefusing = this.state === 'rejected' && isLasting(rejection);
  }

  #abandonRevert(why: string): void {
    this.#exclude('failed', `${this.#reason} (not rolled back: ${why})`);
  }

  #exclude(state: NodeState, reason: string): void {
    this.state = state;
    this.#phase = undefined;
    this.#reason = clipReason(reason);
  }

  #renewContinuously(): void {
    const { host, scope, watchMs, changed, interrupt } = this.#context;
    // Jitter the first delay to spread out the renewals of many nodes.
    let pauseMs = renewMs * (0.5 + host.random() / 2);
    const wait = async () => {
      const states = [this.service, ...scope.services].map((service) => this.availability(service));
      const isSettling = this.step === undefined && states.some(isUnsettled);
      const isDoubted = this.#isSettled && this.#watch.doubtedMs !== undefined && !this.#trouble;
      if (this.state === 'done') pauseMs = watchMs;
      const pollsFast = isSettling || isDoubted || !this.lease.isFresh;
      await this.#wakeup.sleep(pollsFast ? (this.isGone ? recentMs : retryMs) : pauseMs);
      pauseMs = renewMs;
    };
    const renew = async () => {
      const result = await this.keepLease();
      // Ignore a lease held by this same rollout. After this agent restarts, the node may still
      // report the lease from before the restart.
      if (result.status === 'held' && result.by.id !== this.#context.spec.id) {
        const reason = `${this.name} is now leased to ${result.by.description}`;
        interrupt(new RolloutError('interrupted', 'lease-lost', reason));
      }
      if (this.#needsAdmission && this.lease.isFresh)
        this.#needsAdmission = this.#isSettled && (await this.admit()) !== 'answered';
      if (this.lease.isFresh && (this.#isSettled || this.state === 'unhealthy'))
        await this.#observe();
      if (this.isGone && (this.state === 'queued' || this.state === 'waiting')) this.skip();
      changed();
    };
    const { signal } = this.#stopping;
    void host.supervise('renewing leases', renew, { wait, waitsFirst: true, signal });
  }
}
