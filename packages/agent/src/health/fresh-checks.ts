import { type AgentClock, waitAtMost } from '../system/clock.js';
import type { CheckResult } from './check.js';
import type { FreshCheck } from './service-report.js';

/** How long a request waits for a check. */
const waitMs = 1_500;

/**
 * How long a result is cached. A result that arrived too late for the request that triggered it is
 * kept longer, so that the next request can use it.
 */
const reuseMs = { timely: 1_000, late: 3_000 };

/** Failures that are further apart than this don't count as consecutive. */
const failureMemoryMs = 60_000;

interface Entry {
  running: Promise<void> | undefined;
  latest: { readonly check: FreshCheck; readonly atMs: number; readonly forMs: number } | undefined;
}

/**
 * Runs service checks on demand, with at most one run in progress per service. See
 * docs/internals/protocol/rollouts.md, "Availability".
 */
export class FreshChecks {
  readonly #clock: AgentClock;
  readonly #run: (service: string) => Promise<CheckResult | undefined>;
  readonly #entries = new Map<string, Entry>();

  /** @param run Checks a service once. It must never reject, and must enforce its own timeout. */
  constructor(clock: AgentClock, run: (service: string) => Promise<CheckResult | undefined>) {
    this.#clock = clock;
    this.#run = run;
  }

  /** Returns the cached result, if it is still fresh. */
  recent(service: string): FreshCheck | undefined {
    const latest = this.#entries.get(service)?.latest;
    return latest && this.#clock.nowMs() - latest.atMs < latest.forMs ? latest.check : undefined;
  }

  /**
   * Resolves to the cached result if it is fresh, and otherwise runs the check. If the check takes
   * longer than 1.5 s, resolves to the status `running`.
   */
  async get(service: string): Promise<FreshCheck> {
    const recent = this.recent(service);
    if (recent !== undefined) return recent;
    const entry = this.#entries.get(service) ?? { running: undefined, latest: undefined };
    this.#entries.set(service, entry);
    entry.running ??= this.#refresh(service, entry);
    await waitAtMost(this.#clock, waitMs, entry.running);
    const consecutiveFailures = failuresOf(this.#entries.get(service), this.#clock.nowMs());
    return this.recent(service) ?? { status: 'running', consecutiveFailures };
  }

  /** Discards a service's cached result, as well as the result of any run in progress. */
  forget(service: string): void {
    this.#entries.delete(service);
  }

  async #refresh(service: string, entry: Entry): Promise<void> {
    const startMs = this.#clock.nowMs();
    const earlierFailures = failuresOf(entry, startMs);
    const check = outcomeOf(await this.#run(service), earlierFailures);
    const atMs = this.#clock.nowMs();
    entry.latest = { check, atMs, forMs: atMs - startMs < waitMs ? reuseMs.timely : reuseMs.late };
    entry.running = undefined;
  }
}

function outcomeOf(result: CheckResult | undefined, earlierFailures: number): FreshCheck {
  if (result === undefined) return { status: 'none' };
  if (result.problem === undefined) return { status: 'passed' };
  return { status: 'failed', problem: result.problem, consecutiveFailures: earlierFailures + 1 };
}

function failuresOf(entry: Entry | undefined, nowMs: number): number {
  if (entry?.latest?.check.status !== 'failed') return 0;
  const isRecent = nowMs - entry.latest.atMs < failureMemoryMs;
  return isRecent ? entry.latest.check.consecutiveFailures : 0;
}
