import { computed, signal } from '@preact/signals';
import { lastRun } from '../agent/state.js';
import { avoidsMotion } from '../browser/media.js';

/** How the last message of this agent has reached the nodes. */
export const spread = computed(() => {
  const run = lastRun.value;
  if (!run) return undefined;
  const confirmedMs = new Map(run.confirmed.map(({ node, ms }) => [node, ms]));
  const timesMs = [...confirmedMs.values()].sort((a, b) => a - b);
  // A node that has just joined may confirm, too.
  const targets = new Set([...run.targets, ...confirmedMs.keys()]);
  return {
    run,
    confirmedMs,
    timesMs,
    targets,
    title: run.kind === 'ping' ? 'A test message' : `“${run.name}”`,
    totalMs: timesMs.at(-1) ?? 0,
    isComplete: run.isOver || confirmedMs.size === targets.size,
  };
});

export type Spread = NonNullable<typeof spread.value>;

/** How much of the spread is shown: 0 is the moment of sending, 1 the last confirmation. */
export const position = signal(1);

/** How long a spread is played. It is never shown faster than it was. */
export const playingMs = (totalMs: number) => Math.max(3_000, totalMs);

let frame = 0;

export function seek(to: number): void {
  cancelAnimationFrame(frame);
  position.value = to;
}

export function play(): void {
  const startMs = performance.now();
  const lengthMs = playingMs(spread.value?.totalMs ?? 0);
  const step = () => {
    seek(avoidsMotion.value ? 1 : Math.min(1, (performance.now() - startMs) / lengthMs));
    if (position.value < 1) frame = requestAnimationFrame(step);
  };
  step();
}
