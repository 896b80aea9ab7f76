import {
  after,
  type HandlerContext,
  type HandlerFunctions,
  memberSelector,
  problemText,
  type Timer,
} from '@tserf/agent/plugin';
import { BackEndTable } from './back-end-table.js';
import type { BackEnd, BackEndOptions } from './back-ends.js';
import { DrainWatch } from './drain.js';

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
  const { options, members, signal, log } = context;
  const isSelected = await memberSelector(options.select);
  const problemsByTarget = new Map<PoolTarget, readonly string[]>();
  const schedules = targets.map((target) => {
    const table = new BackEndTable(options);
    return schedule(context, target.intervalMs, async () => {
      const { backEnds, problems } = table.update(members().filter(isSelected), performance.now());
      try {
        if (backEnds.length > 0 && (await target.apply(backEnds, signal)))
          log.info(`${target.name}: ${listed(backEnds)}`);
      } catch (error) {
        if (signal.aborted) return;
        problems.unshift(`${target.name}: ${withoutStamps((error as Error).message)}`);
      }
      problemsByTarget.set(target, problems);
      context.problem(problemText([...new Set([...problemsByTarget.values()].flat())]));
    });
  });
  const drains = new DrainWatch();
  return {
    onMembers() {
      const isUrgent = drains.hasChanged(members().filter(isSelected));
      for (const { changed } of schedules) changed(isUrgent);
    },
    async stop() {
      await Promise.all(schedules.map(({ stop }) => stop()));
    },
  };
}

/** Runs `work` when members have changed, and otherwise after `intervalMs`. Two runs never overlap. */
function schedule(context: HandlerContext, intervalMs: number, work: () => Promise<void>) {
  let hasStarted = false;
  let timer: Timer | undefined;
  let firstChangeMs: number | undefined;
  let isUrgent = false;
  let running: Promise<void> | undefined;

  const runAfter = (delayMs: number) => {
    timer?.cancel();
    timer = after(delayMs, () => {
      hasStarted = true;
      firstChangeMs = undefined;
      isUrgent = false;
      running = work().finally(() => {
        running = undefined;
        const afterChangeMs = isUrgent ? 0 : quietMs;
        if (!context.signal.aborted)
          runAfter(firstChangeMs === undefined ? intervalMs : afterChangeMs);
      });
    });
  };
  /** Members of the cluster have changed. An urgent change skips the quiet period. */
  const changed = (isUrgentChange: boolean) => {
    if (!hasStarted && context.members().length < 2) return;
    const nowMs = performance.now();
    firstChangeMs ??= nowMs;
    isUrgent ||= isUrgentChange && hasStarted;
    if (running !== undefined) return;
    runAfter(isUrgent ? 0 : Math.min(quietMs, firstChangeMs + longestWaitMs - nowMs));
  };
  /** Resolves when `work` no longer runs. The signal of the context must have been aborted. */
  const stop = async () => {
    timer?.cancel();
    await running;
  };

  runAfter(joinMs);
  changed(false);
  return { changed, stop };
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
