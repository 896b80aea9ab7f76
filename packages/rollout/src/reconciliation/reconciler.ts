// See docs/internals/protocol/rollouts.md, "Reconciliation".

import { reasonOf } from '@tserf/agent/plugin';
import type { AntiEntropy } from '../desired-state/anti-entropy.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import { backoffMsAfter, deservesAlert } from '../executor/backoff.js';
import type { Executor } from '../executor/executor.js';
import type { Executors } from '../executor/executors.js';
import type { HistoryStore } from '../history/history-store.js';
import { inBackground, type Member, type RolloutHost } from '../host/host.js';
import { Wakeup } from '../host/wakeup.js';
import { auxiliaryTitle } from '../protocol/auxiliary.js';
import type { HistoryEntry } from '../protocol/history.js';
import { clipReason, sampleOf } from '../protocol/limits.js';
import { compare, type Spec } from '../protocol/spec.js';
import { Clearance } from './clearance.js';
import { introduce } from './introduce.js';

/** A node that has just started knows neither the members nor the newest specs. */
export const startMs = 5_000;

/** Average interval between two comparisons of the actual and the desired state. */
const compareMs = 2_000;

/** Interval at which each resource is asked whether it is empty. */
const inspectMs = 10_000;

/** Exponential backoff while other nodes keep this one from changing. */
const waitMs = { first: 2_000, longest: 30_000 };

/** Interval at which a previous version that no member has is looked for. */
const prefetchRetryMs = 60_000;

/** How many resources converge at the same time. */
const parallelLimit = 16;

export interface ReconcilerParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  readonly history: HistoryStore;
  readonly executors: Executors;
  readonly antiEntropy: AntiEntropy;
}

/** What this node has already done toward one spec. */
interface Effort {
  readonly specId: string;
  isPrepared: boolean;
  isAudited: boolean;
  isAlerted: boolean;
  waits: number;
  /** No attempt starts before this time, by the monotonic clock. */
  notBeforeMs: number;
  prefetchAtMs: number;
  /** How often in a row a refresh that interrupts the service has failed, and when the next one may start. */
  refreshFailures: number;
  refreshAtMs: number;
}

/** Continuously compares the actual state of this node with the desired state, and changes this node to match. It never changes another. */
export class Reconciler {
  readonly #parts: ReconcilerParts;
  readonly #host: RolloutHost;
  readonly #wakeup: Wakeup;
  readonly #efforts = new Map<Executor, Effort>();
  readonly #active = new Set<Executor>();
  /** Those whose current spec might have another result now. */
  readonly #maybeStale = new Set<Executor>();

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
    this.#host = parts.host;
    this.#wakeup = new Wakeup(parts.host);
  }

  /** Never resolves. */
  async run(): Promise<void> {
    const host = this.#host;
    const { executors } = this.#parts;
    await host.pause(startMs);
    for (let inspectedMs = host.nowMs(); ; ) {
      const opened = executors.openExpected();
      const isDue = host.nowMs() - inspectedMs > inspectMs;
      if (isDue) inspectedMs = host.nowMs();
      const inspected = executors.all.filter(
        (each) => !each.isRunning && (isDue || each.condition.service?.isDrained),
      );
      for (const { condition } of inspected) inBackground(host, condition.update());
      await Promise.all(opened.map(({ condition }) => condition.update()));
      await executors.publish();
      for (const executor of executors.all) this.#compare(executor);
      this.#reportFailures();
      await this.#wakeup.sleep(compareMs * (0.5 + host.random()));
    }
  }

  /** Compares at once, because the desired state or the configuration has changed. */
  wake(): void {
    this.#wakeup.notify();
  }

  /** Applies the current specs again where the resource says that they are stale. */
  refresh(): void {
    for (const executor of this.#parts.executors.all) this.#maybeStale.add(executor);
    this.wake();
  }

  #compare(executor: Executor): void {
    const { admission, desired, actual, failure } = executor;
    if (admission !== undefined && !admission.isFinished) {
      const isDecided = desired !== undefined && compare(desired, admission.spec) >= 0;
      if (!isDecided && !admission.isAbandoned()) return;
      inBackground(this.#host, executor.finishRollout());
    }
    if (executor.isRunning || this.#active.has(executor)) return;
    if (desired !== undefined && desired.content === undefined) {
      const isConfigured = typeof this.#host.resource(executor.name) !== 'string';
      if (actual !== undefined && isConfigured) void executor.forget(desired);
      return;
    }
    const spec = desired ?? actual;
    if (spec === undefined) return;
    const effort = this.#effortFor(executor, spec);
    const nowMs = this.#host.nowMs();
    if (failure !== undefined && !effort.isAlerted && deservesAlert(failure)) {
      effort.isAlerted = true;
      inBackground(this.#host, this.#record(spec, 'failed', nowMs, failure.error.message));
    }
    if (desired !== undefined && executor.has(desired)) this.#prefetchPrevious(spec, effort);
    if (nowMs < effort.notBeforeMs || this.#active.size >= parallelLimit) return;

    const isBehind = desired !== undefined && !executor.has(desired);
    if (isBehind && nowMs >= (failure?.retryAtMs ?? 0))
      this.#start(executor, this.#converge(executor, desired, effort));
    else if (
      actual !== undefined &&
      nowMs >= effort.refreshAtMs &&
      this.#maybeStale.delete(executor)
    )
      this.#start(executor, this.#refresh(executor, actual, effort));
  }

  #start(executor: Executor, work: Promise<void>): void {
    this.#active.add(executor);
    inBackground(
      this.#host,
      work.finally(() => this.#active.delete(executor)),
    );
  }

  async #converge(executor: Executor, spec: Spec, effort: Effort): Promise<void> {
    const { verifier, antiEntropy, store } = this.#parts;
    const beganMs = this.#host.nowMs();
    const isStillDue = () => executor.desired === spec && isFree(executor) && !executor.has(spec);
    if (await this.#mustWait(executor)) return;
    if (!effort.isPrepared) {
      // A node that missed a commit, or has been away, must not restart its service for an outdated spec.
      await antiEntropy.sync();
      // The sync may have brought something else that the resource needs, such as a secret.
      if (await this.#mustWait(executor)) return;
      if (!effort.isAudited && isStillDue()) {
        effort.isAudited = true;
        await verifier.recordReconciliation(spec);
      }
      if (!isStillDue()) return;
      effort.isPrepared = await executor.reconcile(spec, 'prepare');
      if (!effort.isPrepared) return;
      this.#prefetchPrevious(spec, effort);
    }
    const clearance = new Clearance(this.#host, store, spec);
    const change = async () => {
      if ((await this.#mustWait(executor)) || !isStillDue() || !clearance.isValid) return;
      effort.isPrepared = false;
      if (!(await executor.reconcile(spec, 'apply'))) return;
      inBackground(this.#host, this.#introduce(spec));
      await this.#record(spec, 'succeeded', beganMs);
    };
    await this.#whenCleared(executor, clearance, effort, change, () => antiEntropy.sync());
  }

  /** Whether the node refuses the desired spec, or lacks what its first release needs. Neither is a failure, so there is no backoff. */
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

  async #introduce({ resource: name }: Spec): Promise<void> {
    const { host, store } = this.#parts;
    const resource = host.resource(name);
    if (typeof resource === 'string' || resource.service === undefined) return;
    // A file may arrive before the first release of its service.
    if (host.leases.availability(resource.service)?.availability === 'empty') return;
    const isTarget = (member: Member) => store.desiredFor(member, name)?.content !== undefined;
    await introduce(host, resource.service, isTarget);
  }

  async #refresh(executor: Executor, actual: Spec, effort: Effort): Promise<void> {
    const resource = this.#host.resource(executor.name);
    if (typeof resource === 'string' || !(await resource.isStale?.(actual))) return;
    this.#maybeStale.add(executor);
    if ((await resource.refuses(actual).catch(reasonOf)) !== undefined) return;
    // A file without a drain is only reloaded, which interrupts nothing. Holding that up could leave a load balancer with dead servers.
    const isLocal = resource.drainMs === undefined && resource.isEmpty === undefined;
    const clearance = new Clearance(this.#host, this.#parts.store, actual, { isLocal });
    await this.#whenCleared(executor, clearance, effort, async () => {
      if (executor.actual !== actual || !isFree(executor) || !clearance.isValid) return;
      this.#maybeStale.delete(executor);
      const beganMs = this.#host.nowMs();
      const error = await executor.refresh(actual);
      if (error === undefined) effort.refreshFailures = 0;
      if (error === undefined || isLocal || this.#host.signal.aborted) return;
      effort.refreshAtMs = this.#host.nowMs() + backoffMsAfter(effort.refreshFailures);
      effort.refreshFailures += 1;
      await this.#record(actual, 'failed', beganMs, error.message);
    });
  }

  /** Runs `change` if the node may change now. Otherwise it notes why not, and backs off. */
  async #whenCleared(
    executor: Executor,
    clearance: Clearance,
    effort: Effort,
    change: () => Promise<void>,
    first?: () => Promise<void>,
  ): Promise<void> {
    const host = this.#host;
    const obstacle = await clearance.run(async () => {
      executor.waitingFor = undefined;
      effort.waits = 0;
      await change();
    }, first);
    if (obstacle === undefined) return;
    this.#noteWait(executor, obstacle.reason);
    // Asking again is cheap if a lease is held, and may mean asking all members otherwise.
    if (obstacle.code === 'last-serving-node') effort.waits += 1;
    const pauseMs = Math.min(waitMs.longest, waitMs.first * 2 ** effort.waits);
    effort.notBeforeMs = host.nowMs() + pauseMs * host.random();
  }

  /** A rollback must work even after every node has been replaced, so each node also keeps the previous version. */
  #prefetchPrevious({ resource, before }: Spec, effort: Effort): void {
    const host = this.#host;
    if (before === undefined || host.nowMs() < effort.prefetchAtMs) return;
    effort.prefetchAtMs = Number.POSITIVE_INFINITY;
    host.prefetch(before).catch((error) => {
      effort.prefetchAtMs = host.nowMs() + prefetchRetryMs;
      host.log.debug(`${resource}: cannot fetch the previous version: ${reasonOf(error)}`);
    });
  }

  #effortFor(executor: Executor, { id }: Spec): Effort {
    const known = this.#efforts.get(executor);
    if (known?.specId === id) return known;
    const effort: Effort = {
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
    this.#efforts.set(executor, effort);
    executor.waitingFor = undefined;
    return effort;
  }

  async #record(
    spec: Spec,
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
      title: auxiliaryTitle(host.kind, { ...spec, action: 'reconcile' }),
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

  #reportFailures(): void {
    const problems = this.#parts.executors.all.flatMap(({ name, failure }) =>
      failure === undefined ? [] : `${name}: ${failure.error.message}`,
    );
    this.#host.report(problems);
  }
}

/** Whether neither a task nor a rollout is using the resource. */
function isFree({ isRunning, admission }: Executor): boolean {
  return !isRunning && (admission?.isFinished ?? true);
}
