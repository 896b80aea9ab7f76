import { CommandError } from '@tserf/command';
import { formatGoDuration, pause } from '@tserf/core/internal';
import type { Problem } from './agent-health.js';

export const pollMs = 250;

/** How long a failure may last, since a plugin or a service may recover by itself. */
const failureLimitMs = 60_000;

/** An ordinary start or reload is not worth a message. */
const quietMs = 10_000;

export interface WaitOptions {
  /** How long a problem may be pending. */
  readonly timeoutMs: number;
  readonly say: (progress: string) => void;
}

/** The time is up, although nothing has failed. */
export class UndecidedError extends CommandError {}

/**
 * Repeats `check` until it has a result. Failing and pending time are counted separately, so a slow
 * start never counts as a failure, and restarts don't hide one.
 *
 * @throws {CommandError} If a failure has lasted.
 * @throws {UndecidedError} If the check is still pending after the timeout.
 */
export async function waitForVerdict<T>(
  check: () => Promise<Problem | { readonly result: T }>,
  { timeoutMs, say }: WaitOptions,
): Promise<T> {
  const spentMs = { pending: 0, failing: 0 };
  const announced = new Set<string>();
  for (let lastMs = performance.now(); ; await pause(pollMs)) {
    const found = await check();
    if ('result' in found) return found.result;
    const { text, isPending } = found;
    const nowMs = performance.now();
    spentMs[isPending ? 'pending' : 'failing'] += nowMs - lastMs;
    lastMs = nowMs;
    if (spentMs.failing > failureLimitMs) throw new CommandError(text);
    if (spentMs.pending > timeoutMs)
      throw new UndecidedError(
        `after ${formatGoDuration(timeoutMs)}, ${text} (see "journalctl -u tserf", or raise -timeout)`,
      );
    if (spentMs.pending + spentMs.failing < quietMs || announced.has(text)) continue;
    announced.add(text);
    say(`waiting, because ${text}`);
  }
}
