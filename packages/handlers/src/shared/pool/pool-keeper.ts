import type { HandlerContext, HandlerFunctions } from '@tserf/agent/plugin';
import { after, type MemberSelector, memberSelector, type Timer } from '@tserf/core/internal';
import { problemText } from '../problem-text.js';
import { BackEndTable } from './back-end-table.js';
import type { BackEnd, BackEndOptions } from './back-ends.js';

/** A program or a file that gets the servers of a pool. */
export interface PoolTarget {
  /** In the log, such as `haproxy`. */
  readonly name: string;
  /** How often `apply` is called without a change: it notices what others did to the target, and tries again after a failure. */
  readonly intervalMs: number;
  /**
   * Brings the target to these servers, of which there is at least one. Resolves to whether anything had to be done. Rejects with a
   * message for the operator; the target must then be as good as before.
   */
  apply(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<boolean>;
}

/** Changes that follow each other within this time are applied together. */
const quietMs = 300;

/** Changes that never pause are applied after this time. */
const longestWaitMs = 3_000;

/** How long an agent that has just started may take to join the cluster. Until then, it knows no member but itself. */
const joinMs = 3_000;

/** Longer lists of names are cut in the log. */
const namesLimit = 10;

/** Keeps all targets of a plugin up to date with the members of the cluster. Returns what `setup` must return. */
export async function keepPool(
  context: HandlerContext<BackEndOptions>,
  targets: readonly PoolTarget[],
): Promise<HandlerFunctions> {
  const isSelected = await memberSelector(context.options.select);
  const problems = new Map<PoolTarget, readonly string[]>();
  const keepers = targets.map(
    (target) =>
      new PoolKeeper(target, context, isSelected, (found) => {
        problems.set(target, found);
        context.problem(problemText([...new Set([...problems.values()].flat())]));
      }),
  );
  return {
    onMembers() {
      for (const keeper of keepers) keeper.changed();
    },
    async stop() {
      await Promise.all(keepers.map((keeper) => keeper.stop()));
    },
  };
}

/** Keeps one target up to date. */
class PoolKeeper {
  readonly #target: PoolTarget;
  readonly #table: BackEndTable;
  readonly #context: HandlerContext<BackEndOptions>;
  readonly #isSelected: MemberSelector;
  /** Called with all present problems after each attempt. */
  readonly #report: (problems: readonly string[]) => void;
  #hasStarted = false;
  #timer: Timer | undefined;
  #firstChangeMs: number | undefined;
  #running: Promise<void> | undefined;

  constructor(
    target: PoolTarget,
    context: HandlerContext<BackEndOptions>,
    isSelected: MemberSelector,
    report: (problems: readonly string[]) => void,
  ) {
    this.#target = target;
    this.#table = new BackEndTable(context.options);
    this.#context = context;
    this.#isSelected = isSelected;
    this.#report = report;
    this.#runAfter(joinMs);
    this.changed();
  }

  /** Members of the cluster have changed. */
  changed(): void {
    if (!this.#hasStarted && this.#context.members().length < 2) return;
    const nowMs = performance.now();
    this.#firstChangeMs ??= nowMs;
    if (this.#running !== undefined) return;
    this.#runAfter(Math.min(quietMs, this.#firstChangeMs + longestWaitMs - nowMs));
  }

  /** Resolves when the target is no longer being changed. The signal of the context must have been aborted. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    await this.#running;
  }

  #runAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = after(delayMs, () => {
      this.#running = this.#apply().finally(() => {
        this.#running = undefined;
        if (this.#context.signal.aborted) return;
        this.#runAfter(this.#firstChangeMs === undefined ? this.#target.intervalMs : quietMs);
      });
    });
  }

  async #apply(): Promise<void> {
    const { members, signal, log } = this.#context;
    this.#hasStarted = true;
    this.#firstChangeMs = undefined;
    const selected = members().filter(this.#isSelected);
    const { backEnds, problems } = this.#table.update(selected, performance.now());
    try {
      if (backEnds.length > 0 && (await this.#target.apply(backEnds, signal)))
        log.info(`${this.#target.name}: ${listed(backEnds)}`);
      this.#report(problems);
    } catch (error) {
      if (signal.aborted) return;
      const reason = withoutStamps((error as Error).message);
      this.#report([`${this.#target.name}: ${reason}`, ...problems]);
    }
  }
}

/**
 * Removes times, and the process ids of nginx: `2026/12/18 16:58:44 [emerg] 27183#27183: …`. They differ at each attempt, so one problem
 * would be logged again and again.
 */
function withoutStamps(text: string): string {
  return text.replace(/\d{4}[/-]\d\d[/-]\d\d[ T]\d\d:\d\d:\d\d(\.\d+)? ?|\d+#\d+: /g, '');
}

/** `2 servers (web-1, web-2)`. */
function listed(backEnds: readonly BackEnd[]): string {
  const names = backEnds.slice(0, namesLimit).map(({ name }) => name);
  if (backEnds.length > namesLimit) names.push('…');
  return `${backEnds.length} server${backEnds.length === 1 ? '' : 's'} (${names.join(', ')})`;
}
