import { pause, reasonOf, withSignal } from '@tserf/agent/experimental';
import type { App } from '../app/life-cycle.js';
import { agentApp } from '../app/names.js';

type RetiredApp = Pick<App, 'isEmpty' | 'drainMs' | 'retire'>;

/** A release chooses its `drain`, and must not use it to outlast the retirement. */
const drainLimitMs = 120_000;

/** Exceeds the longest `stop_timeout`. */
const stopLimitMs = 660_000;

/**
 * Stops the apps of a node that has been retired and drained. Resolves to notes for the operator.
 *
 * @throws {Error} If an app could not be stopped. The others are stopped regardless.
 */
export async function stopApps(apps: ReadonlyMap<string, RetiredApp>): Promise<string[]> {
  const problems: string[] = [];
  const stops = [...apps].map(([name, app]) =>
    stopApp(name, app).catch((error) => {
      problems.push(`${name} may still be running: ${reasonOf(error)}`);
      return [];
    }),
  );
  const notes = (await Promise.all(stops)).flat();
  if (problems.length === 0) return notes;
  throw new Error([...problems, ...notes].join('; '));
}

async function stopApp(name: string, app: RetiredApp): Promise<string[]> {
  const isEmpty = await app.isEmpty().catch(() => false);
  if (!isEmpty) await pause(Math.min(app.drainMs ?? 0, drainLimitMs));
  // An app without a release may still have a build or a migration running.
  const { keptData, mayStillRun } = await withSignal([], stopLimitMs, (signal) =>
    app.retire(signal),
  );
  if (isEmpty || name === agentApp) return [];
  const state = mayStillRun ? 'is not run by tserf, so stop it yourself' : 'has stopped';
  return [`${name} ${state}${keptData === undefined ? '' : ` (its data is kept in ${keptData})`}`];
}
