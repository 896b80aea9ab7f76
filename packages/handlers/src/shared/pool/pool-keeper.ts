import {
  after,
  type HandlerContext,
  type HandlerFunctions,
  memberSelector,
  plural,
  problemText,
  type Timer,
} from '@tserf/agent/plugin';
import { BackEndTable } from './back-end-table.js';
import type { BackEnd, BackEndOptions } from './back-ends.js';
import { DrainWatch } from './drain.js';

/** A service or file that receives a pool's servers. */
export interface PoolTarget {
  /** The name used in the log, such as `haproxy`. */
  readonly name: string;
  /**
   * How often to call `apply` when nothing has changed, to correct outside changes and retry
   * failures.
   */
  readonly intervalMs: number;
  /**
   * Updates the target to use these servers. The list is never empty. Resolves to true if anything
   * changed. On failure, rejects with a message for the operator, and must not leave the target in
   * a worse state than before.
   */
  apply(backEnds: readonly BackEnd[], signal: AbortSignal): Promise<boolean>;
}

/** The debounce delay for changes. */
const quietMs = 300;

/** Caps the debounce, so that changes are still applied under constant churn. */
const maxWaitMs = 3_000;

/**
 * How long to wait for a newly started agent to join the cluster. Until it joins, its member list
 * contains only itself.
 */
const joinMs = 3_000;

/** Maximum number of names in a log line. */
const namesLimit = 10;

/** Keeps a plugin's targets in sync with the cluster's members. Return the result from `setup`. */
export async function keepPool(
  context: HandlerContext<BackEndOptions>,
  targets: readonly PoolTarget[],
): Promise<HandlerFunctions> {
  const { options, members, signal, log } = context;
  const isSelected = await memberSelector(options.select);
  const problemsByTarget = new Map<PoolTarget, readonly string[]>();
  const schedules = targets.map((target) => {
    const table = new BackEndTable(options);
    return schedule(context, target, async () => {
      const { backEnds, problems } = table.update(members().filter(isSelected), performance.now());
      try {
        if (backEnds.length > 0 && (await target.apply(backEnds, signal)))
          log.info(`${target.name}: ${describeServers(backEnds)}`);
      } catch (error) {
        if (signal.aborted) return;
        problems.unshift(`${target.name}: ${withoutTimestamps((error as Error).message)}`);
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

/** Runs `work` after membership changes, and otherwise every `intervalMs`. Runs never overlap. */
function schedule(
  context: HandlerContext,
  { name, intervalMs }: PoolTarget,
  work: () => Promise<void>,
) {
  let hasStarted = false;
  let timer: Timer | undefined;
  let firstChangeMs: number | undefined;
  let isUrgent = false;
  /** Starts the next run. Undefined unless the loop is waiting for one. */
  let wake: (() => void) | undefined;

  const runAfter = (delayMs: number) => {
    timer?.cancel();
    timer = after(delayMs, () => wake?.());
  };
  const wait = () =>
    new Promise<void>((resolve) => {
      wake = resolve;
      if (!hasStarted) runAfter(joinMs);
      else if (firstChangeMs === undefined) runAfter(intervalMs);
      else runAfter(isUrgent ? 0 : quietMs);
    });
  const run = () => {
    wake = undefined;
    hasStarted = true;
    firstChangeMs = undefined;
    isUrgent = false;
    return work();
  };
  const running = context.supervise(`updating ${name}`, run, { wait, waitsFirst: true });

  /** Signals a membership change. An urgent change skips the debounce. */
  const changed = (isUrgentChange: boolean) => {
    if (!hasStarted && context.members().length < 2) return;
    const nowMs = performance.now();
    firstChangeMs ??= nowMs;
    isUrgent ||= isUrgentChange && hasStarted;
    if (wake === undefined) return;
    runAfter(isUrgent ? 0 : Math.min(quietMs, firstChangeMs + maxWaitMs - nowMs));
  };
  /** Resolves once `work` has finished. The context's signal must already be aborted. */
  const stop = async () => {
    timer?.cancel();
    wake?.();
    await running;
  };

  changed(false);
  return { changed, stop };
}

/**
 * Strips timestamps and nginx process IDs, as in `2026/12/18 16:58:44 [emerg] 27183#27183: …`. They
 * differ on every attempt, so the same problem would be logged repeatedly.
 */
function withoutTimestamps(text: string): string {
  return text.replace(/\d{4}[/-]\d\d[/-]\d\d[ T]\d\d:\d\d:\d\d(\.\d+)? ?|\d+#\d+: /g, '');
}

/** Formats a list of servers as `2 servers (web-1, web-2)`. */
function describeServers(backEnds: readonly BackEnd[]): string {
  const names = backEnds.slice(0, namesLimit).map(({ name }) => name);
  if (backEnds.length > namesLimit) names.push('…');
  return `${plural(backEnds.length, 'server')} (${names.join(', ')})`;
}
