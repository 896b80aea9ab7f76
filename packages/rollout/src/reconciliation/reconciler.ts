// See docs/internals/protocol/rollouts.md, "Reconciliation".

import { reasonOf } from '@tserf/agent/experimental';
import { selectedNames } from '../desired-state/placement.js';
import { recordIfAbandoned } from '../executor/abandoned-rollout.js';
import { backoffMsAfter, shouldAlert } from '../executor/backoff.js';
import type { Executor } from '../executor/executor.js';
import type { NodeParts } from '../executor/executors.js';
import { inBackground, isInMaintenance, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { Wakeup } from '../host/wakeup.js';
import { auxiliaryTitle, ownerOf } from '../protocol/auxiliary.js';
import type { HistoryEntry } from '../protocol/history.js';
import { clipReason, sampleOf } from '../protocol/limits.js';
import { compare, endsStop } from '../protocol/precedence.js';
import { isSame, type VersionSpec } from '../protocol/spec.js';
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
  readonly specId: string;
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
 * Continuously compares this node's actual state with the desired state, and changes the node to
 * match. It never changes other nodes.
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
      for (const executor of this.#parts.executors.all)
        if (executor.stop !== undefined && !executor.condition.isEmpty) this.#compare(executor);
    }
  }

  async #round(): Promise<void> {
    const host = this.#host;
    const { executors } = this.#parts;
    this.#inspectedMs ??= host.nowMs();
    this.#noteMaintenance();
    const opened = executors.openExpected();
    const isDue = host.nowMs() - this.#inspectedMs > inspectMs;
    if (isDue) this.#inspectedMs = host.nowMs();
    const inspected = executors.all.filter(
      (each) => !each.isRunning && (isDue || executors.isDrained(each.name)),
    );
    for (const { condition } of inspected) inBackground(host, condition.update());
    executors.tidyUp();
    await Promise.all(opened.map(({ condition }) => condition.update()));
    const errors = await executors.publish();
    for (const executor of executors.all) if (!errors.has(executor.name)) this.#compare(executor);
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

  #compare(executor: Executor): void {
    const { admission, desired, forgetting, latest, stop, actual, failure } = executor;
    if (admission !== undefined && !admission.isFinished) {
      const isDecided = latest !== undefined && compare(latest, admission.spec) >= 0;
      const isStopped = stop !== undefined && !endsStop(admission.spec, stop);
      if (!isDecided && !isStopped && !admission.isAbandoned()) return;
      inBackground(this.#host, recordIfAbandoned(this.#parts, executor));
      inBackground(this.#host, executor.steps.finish());
    }
    if (stop !== undefined) executor.steps.abortPreparation();
    if (executor.isRunning || this.#active.has(executor)) return;
    if (executor.stateProblem !== undefined) return;
    if (stop !== undefined) {
      const isDue = !executor.hasStopped && this.#host.nowMs() >= (failure?.retryAtMs ?? 0);
      if (isDue) this.#start(executor, this.#stop(executor));
      return;
    }
    const uncommitted = this.#uncommittedAuxiliary(executor);
    if (uncommitted !== undefined && isOrphaned(uncommitted, executor)) {
      this.#start(executor, this.#discard(executor, uncommitted));
      return;
    }
    // The journal remembers the commit, so that losing the specs never discards a committed version.
    if (uncommitted !== undefined && desired !== undefined && executor.has(desired))
      inBackground(this.#host, executor.own.markCommitted(desired));
    if (forgetting !== undefined) {
      const isConfigured = this.#host.resource(executor.name) !== undefined;
      const isUnderstood = this.#parts.verifier.unsupported(forgetting) === undefined;
      if (actual !== undefined && isConfigured && isUnderstood)
        void executor.own.forget(forgetting);
      return;
    }
    const spec = desired ?? actual;
    if (spec === undefined) return;
    const progress = this.#progressFor(executor, spec);
    const nowMs = this.#host.nowMs();
    if (failure !== undefined && !progress.isAlerted && shouldAlert(failure)) {
      progress.isAlerted = true;
      inBackground(this.#host, this.#record(spec, 'failed', nowMs, executor.failureText));
    }
    if (desired !== undefined && executor.has(desired)) this.#prefetchPrevious(spec, progress);
    if (nowMs < progress.notBeforeMs || this.#active.size >= parallelLimit) return;

    const isBehind = desired !== undefined && !executor.has(desired);
    if (isBehind && nowMs >= (failure?.retryAtMs ?? 0))
      this.#start(executor, this.#converge(executor, desired, progress));
    else if (
      actual !== undefined &&
      nowMs >= progress.refreshAtMs &&
      this.#maybeStale.delete(executor)
    )
      this.#start(executor, this.#refresh(executor, actual, progress));
  }

  /** Returns the installed spec of an auxiliary resource, unless its commit has been recorded. */
  #uncommittedAuxiliary({ name, actual }: Executor): VersionSpec | undefined {
    const host = this.#host;
    if (actual?.envelope.commit !== undefined || ownerOf(host.kind, name) === undefined)
      return undefined;
    return host.resource(name) && actual;
  }

  /** Undoes an interrupted first rollout, unless this node has merely missed its commit. */
  async #discard(executor: Executor, spec: VersionSpec): Promise<void> {
    const progress = this.#progressFor(executor, spec);
    if (this.#host.nowMs() < progress.notBeforeMs) return;
    progress.notBeforeMs = this.#host.nowMs() + waitMs.longest;
    if (!(await this.#parts.antiEntropy.catchUp())) return;
    if (executor.actual === spec && isOrphaned(spec, executor) && isFree(executor))
      await executor.own.discard();
  }

  #start(executor: Executor, work: Promise<void>): void {
    this.#active.add(executor);
    inBackground(
      this.#host,
      work.finally(() => this.#active.delete(executor)),
    );
  }

  /** Needs no lease and no escort, because the operator has asked for the downtime. */
  async #stop(executor: Executor): Promise<void> {
    // The node may have missed the start that followed. Right after the announcement it must not
    // sync, or its peer could get the stop before its own announcement.
    const isJustAnnounced = executor.own.isJustAnnounced(executor.stop);
    if (!executor.condition.isEmpty && !isJustAnnounced) await this.#parts.antiEntropy.sync();
    await executor.condition.update();
    const { stop } = executor;
    if (stop !== undefined && isIdle(executor)) await executor.own.stop(stop);
  }

  async #converge(executor: Executor, spec: VersionSpec, progress: SpecProgress): Promise<void> {
    const { verifier, antiEntropy, store } = this.#parts;
    const beganMs = this.#host.nowMs();
    const isStillDue = () => executor.desired === spec && isFree(executor) && !executor.has(spec);
    if (await this.#mustWait(executor)) return;
    if (!progress.isPrepared) {
      // Sync first, so that a node that missed a commit or was offline does not restart its service
      // for an outdated spec.
      await antiEntropy.sync();
      // The sync may have revealed another prerequisite, such as a secret.
      if (await this.#mustWait(executor)) return;
      executor.waitingFor = undefined;
      if (!progress.isAudited && isStillDue()) {
        progress.isAudited = true;
        await verifier.recordReconciliation(spec);
      }
      if (!isStillDue()) return;
      progress.isPrepared = await executor.own.reconcile(spec, 'prepare');
      if (!progress.isPrepared) return;
      this.#prefetchPrevious(spec, progress);
    }
    // Until it has succeeded, this replaces the refreshes, which must not wait for other nodes.
    const isRetry = isSame(executor.actual, spec) && executor.condition.startProblem !== undefined;
    const isLocal = isRetry && onlyReloads(this.#host.resource(executor.name));
    const leases = new ReconciliationLeases(this.#host, store, spec, { isLocal });
    const change = async () => {
      if ((await this.#mustWait(executor)) || !isStillDue() || !leases.isValid) return;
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
    if ((await this.#parts.executors.refusal(executor)) !== undefined) return true;
    const missing = await executor.condition.missingPrerequisite();
    if (missing !== undefined) this.#noteWait(executor, missing);
    return missing !== undefined;
  }

  #noteWait(executor: Executor, reason: string): void {
    if (reason !== executor.waitingFor) this.#host.log.info(`${executor.name}: ${reason}`);
    executor.waitingFor = reason;
  }

  async #refresh(executor: Executor, actual: VersionSpec, progress: SpecProgress): Promise<void> {
    const resource = this.#host.resource(executor.name);
    if (resource === undefined || !(await resource.isStale?.(actual))) return;
    this.#maybeStale.add(executor);
    const refusal =
      (await executor.rejection(actual)) ?? (await resource.refuses(actual).catch(reasonOf));
    if (refusal !== undefined) return;
    const isLocal = onlyReloads(resource);
    const leases = new ReconciliationLeases(this.#host, this.#parts.store, actual, { isLocal });
    await this.#whenCleared(executor, leases, progress, async () => {
      if (executor.actual !== actual || !isFree(executor) || !leases.isValid) return;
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

  /**
   * Fetches the previous version in the background, so that a rollback works even after every node
   * has been replaced.
   */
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

  #progressFor(executor: Executor, { id }: VersionSpec): SpecProgress {
    const known = this.#progress.get(executor);
    if (known?.specId === id) return known;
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

/** Whether the desired state neither replaces an uncommitted spec nor forgets it. */
function isOrphaned(spec: VersionSpec, { desired, forgetting }: Executor): boolean {
  return desired === undefined && (forgetting === undefined || compare(spec, forgetting) > 0);
}

/**
 * A file without a drain period only triggers a reload, which interrupts nothing, so applying it
 * again needs no other node. Waiting for one could leave a load balancer pointing at dead servers.
 */
function onlyReloads(resource: ManagedResource | undefined): boolean {
  return resource?.drainMs === undefined && resource?.isEmpty === undefined;
}

/** Whether neither a task nor a rollout is using the resource. */
function isIdle({ isRunning, admission }: Executor): boolean {
  return !isRunning && (admission?.isFinished ?? true);
}

/** Whether the node may apply a version on its own. */
function isFree(executor: Executor): boolean {
  return isIdle(executor) && executor.stop === undefined;
}
