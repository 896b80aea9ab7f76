import type { Executor } from '../executor/executor.js';
import type { NodeParts } from '../executor/executors.js';
import { whyBehind } from '../executor/reports.js';
import { Wakeup } from '../host/wakeup.js';
import { scopeOf } from '../leases/keys.js';
import { failureOf } from '../node-plan/facts.js';
import { lastErrorOf } from '../node-plan/status.js';

const roundMs = 2_000;

/** Intervals for looking for drift, which may read files or run commands. */
const driftMs = { whileAbsent: 30_000, whilePresent: 5_000 };

/**
 * How long a first version may be missing without a warning. A new node routinely waits a few
 * seconds for its files and secrets.
 */
const firstVersionMs = 30_000;

/** Keeps this node's warnings `behind` and `drift` up to date. */
export class ResourceWarnings {
  readonly #parts: NodeParts;
  readonly #wakeup: Wakeup;
  readonly #drift = new Map<Executor, string>();
  readonly #driftDueMs = new Map<Executor, number>();
  readonly #behindSinceMs = new Map<Executor, number>();

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.#wakeup = new Wakeup(parts.host);
  }

  start(): void {
    const wait = () => this.#wakeup.sleep(roundMs);
    void this.#parts.host.supervise('warnings', () => this.#round(), { wait });
  }

  /** Call this when the desired state has changed. */
  wake(): void {
    this.#wakeup.notify();
  }

  /** Looks at everything again now, after the configuration has changed. */
  refresh(): void {
    this.#driftDueMs.clear();
    this.wake();
  }

  async #round(): Promise<void> {
    const { host, executors } = this.#parts;
    // Failures come first, because a long warning is cut off.
    const failed = executors.all.filter(({ facts }) => lastErrorOf(facts) !== undefined);
    const sorted = [...new Set([...failed, ...executors.all])];
    const behind = await Promise.all(sorted.map((executor) => this.#whyBehind(executor)));
    host.warn(
      'behind',
      behind.filter((each) => each !== undefined),
    );
    for (const executor of executors.all) await this.#lookForDrift(executor);
    host.warn('drift', [...this.#drift.values()]);
  }

  async #whyBehind(executor: Executor): Promise<string | undefined> {
    const { host } = this.#parts;
    const why = await whyBehind(this.#parts, executor);
    if (why === undefined) {
      this.#behindSinceMs.delete(executor);
      return undefined;
    }
    const { facts } = executor;
    // Undoing a change of secrets makes an app stale until the same step has restarted it.
    if (!this.#behindSinceMs.has(executor) && facts.observed.isStale && this.#isBusy(executor))
      return undefined;
    const sinceMs = this.#behindSinceMs.get(executor) ?? host.nowMs();
    this.#behindSinceMs.set(executor, sinceMs);
    const isNew = executor.actual === undefined && failureOf(facts) === undefined;
    return isNew && host.nowMs() - sinceMs < firstVersionMs ? undefined : why;
  }

  async #lookForDrift(executor: Executor): Promise<void> {
    const { host } = this.#parts;
    const { name, condition, actual } = executor;
    if (executor.isRunning) this.#driftDueMs.delete(executor);
    if (executor.isRunning || host.nowMs() < (this.#driftDueMs.get(executor) ?? 0)) return;
    // A change in progress looks like drift, so it may only resolve the warning.
    if (this.#isBusy(executor) && !this.#drift.has(executor)) return;
    const drift = this.#behindSinceMs.has(executor) ? undefined : await condition.drift();
    if (drift === undefined) this.#drift.delete(executor);
    else if (!this.#isBusy(executor) && executor.actual === actual)
      this.#drift.set(executor, `${name}: ${drift}`);
    const pauseMs = drift === undefined ? driftMs.whileAbsent : driftMs.whilePresent;
    this.#driftDueMs.set(executor, host.nowMs() + pauseMs);
  }

  #isBusy({ name, isRunning }: Executor): boolean {
    const { host, executors } = this.#parts;
    const service = executors.serviceOf(name);
    const holder = host.leases.holderOf(scopeOf(host, name, service ? [service] : []).keys);
    return isRunning || (holder !== undefined && !holder.isPreemptible);
  }
}
