import type { EngineNotice, LogLevel } from './protocol.js';

export interface LogLine {
  readonly level: LogLevel;
  readonly text: string;
  /** Lines with the same key share a rate limit. Lines without a key are never dropped. */
  readonly limit?: string;
  /**
   * Marks a persistent condition, such as a misconfiguration, which is limited to two lines per
   * minute.
   */
  readonly lasting?: boolean;
}

/** How many lines of one kind are allowed per window. */
export interface LogBudget {
  readonly lines: number;
  readonly windowMs: number;
}

interface Window {
  readonly budget: LogBudget;
  startMs: number;
  passed: number;
  suppressed: number;
}

const defaultBudget: LogBudget = { lines: 20, windowMs: 5_000 };
const lastingBudget: LogBudget = { lines: 2, windowMs: 60_000 };

/**
 * A log that rate-limits each kind of line, so that invalid messages from the network can't flood
 * it. The next line that gets through reports how many were suppressed.
 */
export class Log {
  readonly #nowMs: () => number;
  readonly #notify: (notice: EngineNotice) => void;
  readonly #budget: LogBudget;
  readonly #windows = new Map<string, Window>();

  constructor(
    world: { nowMs(): number; notify(notice: EngineNotice): void },
    budget: LogBudget = defaultBudget,
  ) {
    this.#nowMs = () => world.nowMs();
    this.#notify = (notice) => world.notify(notice);
    this.#budget = budget;
  }

  write({ level, text, limit, lasting = false }: LogLine): void {
    const budget = lasting ? lastingBudget : this.#budget;
    const note = limit === undefined ? '' : this.#spend(limit, budget);
    if (note !== undefined) this.#notify({ type: 'log', level, text: text + note });
  }

  /**
   * Whether the next line with this key would be suppressed. If so, it is counted as suppressed and
   * the caller can skip formatting it.
   */
  drops(limit: string): boolean {
    const window = this.#windows.get(limit);
    if (window === undefined || window.passed < window.budget.lines) return false;
    if (this.#nowMs() - window.startMs >= window.budget.windowMs) return false;
    window.suppressed += 1;
    return true;
  }

  /**
   * Charges one line to the budget. Returns a suffix for the line, or `undefined` if the budget is
   * exhausted.
   */
  #spend(limit: string, budget: LogBudget): string | undefined {
    const nowMs = this.#nowMs();
    const window = this.#windows.get(limit);
    if (window === undefined || nowMs - window.startMs >= budget.windowMs) {
      this.#windows.set(limit, { budget, startMs: nowMs, passed: 1, suppressed: 0 });
      const suppressed = window?.suppressed ?? 0;
      return suppressed === 0 ? '' : ` (${suppressed} similar lines suppressed)`;
    }
    if (window.passed >= budget.lines) {
      window.suppressed += 1;
      return undefined;
    }
    window.passed += 1;
    return '';
  }
}
