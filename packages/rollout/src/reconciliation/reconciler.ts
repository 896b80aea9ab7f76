// See docs/internals/protocol/rollouts.md, "Reconciliation".

import { reasonOf } from '@tserf/agent/experimental';
import { selectedNames } from '../desired-state/placement.js';
import { recordIfAbandoned } from '../executor/abandoned-rollout.js';
import { backoffMsAfter } from '../executor/backoff.js';
import type { Executor } from '../executor/executor.js';
import type { NodeParts } from '../executor/executors.js';
import { inBackground, isInMaintenance, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { Wakeup } from '../host/wakeup.js';
import {
  type Action,
  actionsOf,
  isStillDue,
  type OwnChange,
  type Pacing,
  syncsBeforeStop,
} from '../node-plan/actions.js';
import { failureTextOf } from '../node-plan/status.js';
import { auxiliaryTitle } from '../protocol/auxiliary.js';
import type { HistoryEntry } from '../protocol/history.js';
import { clipReason, sampleOf } from '../protocol/limits.js';
import { isSame, type SpecOf, type VersionSpec } from '../protocol/spec.js';
import { DeclinedError, HaltedError } from '../switching/change-errors.js';
import { ReconciliationLeases } from './clearance.js';

/**
 * Delay before the first reconciliation, because a freshly started node does not yet know the other
 * members or the newest specs.
 */
export const startMs = 5_000;

/** Average interval between comparisons of the actual and desired state. */
const compareMs = 2_000;

/** Interval for checking whether each resource is empty. */
const inspectMs = 10_000;

/** Exponential backoff while other nodes prevent this one from changing. */
const waitMs = { first: 2_000, longest: 30_000 };

/** Retry interval for prefetching the previous version when no member currently has it. */
const prefetchRetryMs = 60_000;

/** Maximum number of resources that converge concurrently. */
const parallelLimit = 16;

/** How long the agent may take to reload after a signal. */
const reloadLagMs = 3_000;

/** This node's progress toward one spec. */
interface SpecProgress {
  readonly specId: string | undefined;
  isPrepared: boolean;
  isAudited: boolean;
  isAlerted: boolean;
  waits: number;
  /** The earliest time for the next attempt, on the monotonic clock. */
  notBeforeMs: number;
  prefetchAtMs: number;
  /**
   * The number of consecutive failures of a refresh that interrupts the service, and the earliest
   * time for the next attempt.
   */
  refreshFailures: number;
  refreshAtMs: number;
}

/**
 * The loop that brings this node to its goal. Each round observes the resources, publishes their
 * services, asks node-plan/actions.ts what to do, and does that. It never changes other nodes.
 */
export class Reconciler {
  readonly #parts: NodeParts;
  readonly #host: RolloutHost;
  readonly #wakeup: Wakeup;
  readonly #progress = new Map<Executor, SpecProgress>();
  readonly #active = new Set<Executor>();
  /** Executors whose current spec might now produce a different result. */
  readonly #maybeStale = new Set<Executor>();
  #refreshFailedMs = Number.NEGATIVE_INFINITY;
  /** When all resources were last inspected. Undefined before the first round. */
  #inspectedMs: number | undefined;
  #wasInMaintenance = false;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.#host = parts.host;
    this.#wakeup = new Wakeup(parts.host);
  }

  /** Reconciles until the plugin stops. */
  start(): void {
    const host = this.#host;
    const wait = () =>
      this.#inspectedMs === undefined
        ? this.#awaitFirstRound()
        : this.#wakeup.sleep(compareMs * (0.5 + host.random()));
    void host.supervise('reconciliation', () => this.#round(), { wait, waitsFirst: true });
  }

  /** A stop that arrives in the meantime doesn't wait, since it comes from a peer that is in contact. */
  async #awaitFirstRound(): Promise<void> {
    const host = this.#host;
    for (const untilMs = host.nowMs() + startMs; host.nowMs() < untilMs;) {
      await this.#wakeup.sleep(Math.ceil(untilMs - host.nowMs()));
      for (const executor of this.#parts.executors.all) {
        const { specs, observed } = executor.facts;
        if (specs.stop !== undefined && !observed.isEmpty) this.#act(executor);
      }
    }
  }

  async #round(): Promise<void> {
    const host = this.#host;
    const { executors } = this.#parts;
    this.#inspectedMs ??= host.nowMs();
    this.#noteMaintenance();
    const isDue = host.nowMs() - this.#inspectedMs > inspectMs;
    if (isDue) this.#inspectedMs = host.nowMs();
    const inspected = executors.all.filter(
      (each) => !each.isRunning && (isDue || executors.declarationOf(each.name)?.drain),
    );
    for (const { condition } of inspected) inBackground(host, condition.observe());
    executors.tidyUp();
    await executors.observeNew();
    const errors = await executors.publish();
    for (const executor of executors.all) if (!errors.has(executor.name)) this.#act(executor);
    host.report([...errors].map(([name, error]) => `${name}: ${reasonOf(error)}`));
  }

  /** Triggers an immediate comparison after the desired state or the configuration has changed. */
  wake(): void {
    this.#wakeup.notify();
  }

  /** Retries everything that has failed, because its cause may have been fixed. */
  retry(): void {
    for (const { backoff } of this.#parts.executors.all) backoff.reset();
    for (const progress of this.#progress.values())
      Object.assign(progress, { waits: 0, notBeforeMs: 0, refreshFailures: 0, refreshAtMs: 0 });
    this.wake();
  }

  /** Whether a refresh has failed so recently that its hook may be what has reloaded the agent. */
  get hasJustFailed(): boolean {
    return this.#host.nowMs() - this.#refreshFailedMs < reloadLagMs;
  }

  /** Reapplies the current specs of stale resources. */
  refresh(): void {
    for (const executor of this.#parts.executors.all) this.#maybeStale.add(executor);
    this.wake();
  }

  #noteMaintenance(): void {
    const isIn = isInMaintenance(this.#host, this.#host.self.name);
    if (this.#wasInMaintenance && !isIn) {
      this.retry();
      // A failure during maintenance was not announced.
      for (const progress of this.#progress.values()) progress.isAlerted = false;
    }
    this.#wasInMaintenance = isIn;
  }

  #act(executor: Executor): void {
    executor.admission?.noteLease();
    const progress = this.#progressFor(executor);
    for (const action of actionsOf(executor.facts, this.#pacingOf(executor, progress)))
      inBackground(this.#host, this.#perform(action, executor, progress));
  }

  #pacingOf(executor: Executor, progress: SpecProgress): Pacing {
    return {
      ...progress,
      nowMs: this.#host.nowMs(),
      isBusy: this.#active.has(executor),
      hasRoom: this.#active.size < parallelLimit,
      refreshAtMs: this.#maybeStale.has(executor) ? progress.refreshAtMs : Number.POSITIVE_INFINITY,
    };
  }

  async #perform(action: Action, executor: Executor, progress: SpecProgress): Promise<unknown> {
    switch (action.type) {
      case 'finish-admission':
        return Promise.all([
          recordIfAbandoned(this.#parts, executor.facts),
          executor.steps.finish(),
        ]);
      case 'abort-preparation':
        return executor.steps.abortPreparation();
      case 'mark-committed':
        return executor.own.markCommitted(action.spec);
      case 'alert':
        progress.isAlerted = true;
        return this.#record(
          action.spec,
          'failed',
          this.#host.nowMs(),
          failureTextOf(executor.facts),
        );
      case 'prefetch':
        return this.#prefetchPrevious(action.spec, progress);
      default:
        this.#active.add(executor);
        return this.#change(action, executor, progress).finally(() =>
          this.#active.delete(executor),
        );
    }
  }

  async #change(change: OwnChange, executor: Executor, progress: SpecProgress): Promise<unknown> {
    switch (change.type) {
      case 'stop':
        return this.#stop(executor, change.spec);
      case 'converge':
        return this.#converge(executor, change.spec, progress);
      case 'refresh':
        return this.#refresh(executor, change.spec, progress);
      case 'discard':
        return this.#discard(executor, change.spec, progress);
      case 'forget':
        return executor.own.forget(change.spec);
    }
  }

  async #stop(executor: Executor, spec: SpecOf<'stop'>): Promise<void> {
    if (syncsBeforeStop(executor.facts, this.#host.nowMs())) await this.#parts.antiEntropy.sync();
    await executor.condition.observe();
    if (isStillDue({ type: 'stop', spec }, executor.facts)) await executor.own.stop(spec);
  }

  /** Undoes an interrupted first rollout, unless this node has merely missed its commit. */
  async #discard(executor: Executor, spec: VersionSpec, progress: SpecProgress): Promise<void> {
    progress.notBeforeMs = this.#host.nowMs() + waitMs.longest;
    if (!(await this.#parts.antiEntropy.catchUp())) return;
    if (isStillDue({ type: 'discard', spec }, executor.facts)) await executor.own.discard();
  }

  async #converge(executor: Executor, spec: VersionSpec, progress: SpecProgress): Promise<void> {
    const { verifier, antiEntropy, store } = this.#parts;
    const beganMs = this.#host.nowMs();
    const isDue = () => isStillDue({ type: 'converge', spec }, executor.facts);
    if (await this.#mustWait(executor)) return;
    if (!progress.isPrepared) {
      // Sync first, so that a node that missed a commit or was offline does not restart its service
      // for an outdated spec.
      await antiEntropy.sync();
      // The sync may have revealed another prerequisite, such as a secret.
      if (await this.#mustWait(executor)) return;
      executor.waitingFor = undefined;
      if (!progress.isAudited && isDue()) {
        progress.isAudited = true;
        await verifier.recordReconciliation(spec);
      }
      if (!isDue()) return;
      progress.isPrepared = await executor.own.reconcile(spec, 'prepare');
      if (!progress.isPrepared) return;
      this.#prefetchPrevious(spec, progress);
    }
    // Until it has succeeded, this replaces the refreshes, which must not wait for other nodes.
    const { actual, startFailure } = executor.facts.journal;
    const isRetry = isSame(actual, spec) && startFailure !== undefined;
    const isLocal = isRetry && onlyReloads(this.#host.resource(executor.name));
    const leases = new ReconciliationLeases(this.#host, store, spec, { isLocal });
    const change = async () => {
      if ((await this.#mustWait(executor)) || !isDue() || !leases.isValid) return;
      progress.isPrepared = false;
      if (!(await executor.own.reconcile(spec, 'apply', leases))) return;
      await this.#record(spec, 'succeeded', beganMs);
    };
    await this.#whenCleared(executor, leases, progress, change, () => antiEntropy.sync());
  }

  /**
   * Whether reconciliation has to wait, because the node rejects the desired spec or lacks a
   * prerequisite for its first release. Neither case counts as a failure, so there is no backoff.
   */
  async #mustWait(executor: Executor): Promise<boolean> {
    if ((await executor.refusal()) !== undefined) return true;
    const missing = await executor.condition.missingPrerequisite();
    if (missing !== undefined) this.#noteWait(executor, missing);
    return missing !== undefined;
  }

  #noteWait(executor: Executor, reason: string): void {
    if (reason !== executor.waitingFor) this.#host.log.info(`${executor.name}: ${reason}`);
    executor.waitingFor = reason;
  }

  async #refresh(executor: Executor, actual: VersionSpec, progress: SpecProgress): Promise<void> {
    this.#maybeStale.delete(executor);
    const resource = this.#host.resource(executor.name);
    if (resource === undefined || !(await resource.isStale?.(actual))) return;
    this.#maybeStale.add(executor);
    const refusal =
      (await executor.rejection(actual)) ?? (await resource.refuses(actual).catch(reasonOf));
    if (refusal !== undefined) return;
    const isLocal = onlyReloads(resource);
    const leases = new ReconciliationLeases(this.#host, this.#parts.store, actual, { isLocal });
    await this.#whenCleared(executor, leases, progress, async () => {
      if (!isStillDue({ type: 'refresh', spec: actual }, executor.facts) || !leases.isValid) return;
      this.#maybeStale.delete(executor);
      const beganMs = this.#host.nowMs();
      const error = await executor.own.refresh(actual, leases);
      if (error instanceof DeclinedError || error instanceof HaltedError) {
        this.#maybeStale.add(executor);
        return;
      }
      if (error === undefined) progress.refreshFailures = 0;
      else this.#refreshFailedMs = this.#host.nowMs();
      if (error === undefined || isLocal || this.#host.signal.aborted) return;
      progress.refreshAtMs = this.#host.nowMs() + backoffMsAfter(progress.refreshFailures);
      progress.refreshFailures += 1;
      this.#maybeStale.add(executor);
      await this.#record(actual, 'failed', beganMs, error.message);
    });
  }

  /**
   * Runs `change` if changes to this node are currently allowed. Otherwise, records the reason and
   * backs off.
   */
  async #whenCleared(
    executor: Executor,
    leases: ReconciliationLeases,
    progress: SpecProgress,
    change: () => Promise<void>,
    first?: () => Promise<void>,
  ): Promise<void> {
    const host = this.#host;
    const deferral = await leases.run(async () => {
      executor.waitingFor = undefined;
      progress.waits = 0;
      await change();
    }, first);
    if (deferral === undefined) return;
    this.#noteWait(executor, deferral.reason);
    // Only increase the backoff if this is the last serving node, because each retry may then query
    // all members. Retrying is cheap if a lease is merely held by another node.
    if (deferral.code === 'last-serving-node') progress.waits += 1;
    const backoffMs = Math.min(waitMs.longest, waitMs.first * 2 ** progress.waits);
    progress.notBeforeMs = host.nowMs() + backoffMs * host.random();
  }

  #prefetchPrevious({ resource, before }: VersionSpec, progress: SpecProgress): void {
    const host = this.#host;
    if (before === undefined || host.nowMs() < progress.prefetchAtMs) return;
    progress.prefetchAtMs = Number.POSITIVE_INFINITY;
    const fetches = before.map(async (previous) => {
      if ((await selectedNames(previous.to, [host.self])).size > 0) await host.prefetch(previous);
    });
    Promise.all(fetches).catch((error) => {
      progress.prefetchAtMs = host.nowMs() + prefetchRetryMs;
      host.log.debug(`${resource}: cannot fetch the previous version: ${reasonOf(error)}`);
    });
  }

  /** The progress begins afresh with each desired spec. */
  #progressFor(executor: Executor): SpecProgress {
    const { id } =
      this.#parts.store.desiredFor(this.#host.self, executor.name) ?? executor.actual ?? {};
    const known = this.#progress.get(executor);
    if (known !== undefined && known.specId === id) return known;
    const progress: SpecProgress = {
      specId: id,
      isPrepared: false,
      isAudited: false,
      isAlerted: false,
      waits: 0,
      notBeforeMs: 0,
      prefetchAtMs: 0,
      refreshFailures: 0,
      refreshAtMs: 0,
    };
    this.#progress.set(executor, progress);
    executor.waitingFor = undefined;
    return progress;
  }

  async #record(
    spec: VersionSpec,
    result: HistoryEntry['result'],
    beganMs: number,
    reason?: string,
  ): Promise<void> {
    const host = this.#host;
    const endedMs = host.clockMs();
    const entry: HistoryEntry = {
      id: host.newId(),
      resource: spec.resource,
      action: 'reconcile',
      version: spec.version,
      title: auxiliaryTitle(host.kind, spec),
      by: await this.#parts.verifier.signerOf(spec),
      coordinator: host.self.name,
      beganMs: Math.round(endedMs - (host.nowMs() - beganMs)),
      endedMs,
      result,
      reason: reason && clipReason(reason),
      nodes: sampleOf([host.self.name]),
    };
    if (result !== 'succeeded') host.announce(entry);
    await this.#parts.history.add(entry);
  }
}

/**
 * A file without a drain period only triggers a reload, which interrupts nothing, so applying it
 * again needs no other node. Waiting for one could leave a load balancer pointing at dead servers.
 */
function onlyReloads(resource: ManagedResource | undefined): boolean {
  return resource?.drainMs === undefined && resource?.isEmpty === undefined;
}
