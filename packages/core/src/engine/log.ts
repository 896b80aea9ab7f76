import type { EngineNotice, LogLevel } from './protocol.js';

export interface LogLine {
  readonly level: LogLevel;
  readonly text: string;
  /** Lines with the same `limit` share a budget. Lines that are rare by nature have none. */
  readonly limit?: string;
  /** The line reports a condition that lasts, such as a wrong configuration: two lines a minute are enough. */
  readonly lasting?: boolean;
}

/** How many lines of one kind pass in one window. */
export interface LogBudget {
  readonly lines: number;
  readonly windowMs: number;
}

interface Window {
  readonly budget: LogBudget;
  startMs: number;
  passed: number;
  heldBack: number;
}

const defaultBudget: LogBudget = { lines: 20, windowMs: 5_000 };
const lastingBudget: LogBudget = { lines: 2, windowMs: 60_000 };

/**
 * Passes lines on, frequent ones within a budget for each kind, so that invalid messages from the network cannot flood the
 * log. The next line of a kind tells how many were dropped.
 */
export class Log {
  readonly #nowMs: () => number;
  readonly #tell: (notice: EngineNotice) => void;
  readonly #budget: LogBudget;
  readonly #windows = new Map<string, Window>();

  constructor(
    world: { nowMs(): number; tell(notice: EngineNotice): void },
    budget: LogBudget = defaultBudget,
  ) {
    this.#nowMs = () => world.nowMs();
    this.#tell = (notice) => world.tell(notice);
    this.#budget = budget;
  }

  write({ level, text, limit, lasting = false }: LogLine): void {
    const budget = lasting ? lastingBudget : this.#budget;
    const note = limit === undefined ? '' : this.#spend(limit, budget);
    if (note !== undefined) this.#tell({ type: 'log', level, text: text + note });
  }

  /** Whether the next line with this limit would be dropped. It then counts as dropped, so its text need not be created. */
  drops(limit: string): boolean {
    const window = this.#windows.get(limit);
    if (window === undefined || window.passed < window.budget.lines) return false;
    if (this.#nowMs() - window.startMs >= window.budget.windowMs) return false;
    window.heldBack += 1;
    return true;
  }

  /** `undefined` when the budget is used up, otherwise a note to add to the line. */
  #spend(limit: string, budget: LogBudget): string | undefined {
    const nowMs = this.#nowMs();
    const window = this.#windows.get(limit);
    if (window === undefined || nowMs - window.startMs >= budget.windowMs) {
      this.#windows.set(limit, { budget, startMs: nowMs, passed: 1, heldBack: 0 });
      const heldBack = window?.heldBack ?? 0;
      return heldBack === 0 ? '' : ` (${heldBack} more like this were not logged)`;
    }
    if (window.passed >= budget.lines) {
      window.heldBack += 1;
      return undefined;
    }
    window.passed += 1;
    return '';
  }
}
