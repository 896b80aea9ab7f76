import { computed, signal } from '@preact/signals';
import { lastRun } from '../agent/state.js';
import { prefersReducedMotion } from '../browser/media.js';

/** How this agent's most recent message spread through the cluster. */
export const spread = computed(() => {
  const run = lastRun.value;
  if (!run) return undefined;
  const confirmedMs = new Map(run.confirmed.map(({ node, ms }) => [node, ms]));
  const timesMs = [...confirmedMs.values()].sort((a, b) => a - b);
  // Count every node that acked as a target, including one that joined just after the message was
  // sent.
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

/** The playback position, from 0 (when the message was sent) to 1 (the last ack). */
export const position = signal(1);

/** The playback duration, which is never shorter than real time. */
export const playbackMs = (totalMs: number) => Math.max(3_000, totalMs);

let frame = 0;

export function seek(to: number): void {
  cancelAnimationFrame(frame);
  position.value = to;
}

export function play(): void {
  const startMs = performance.now();
  const lengthMs = playbackMs(spread.value?.totalMs ?? 0);
  const step = () => {
    seek(prefersReducedMotion.value ? 1 : Math.min(1, (performance.now() - startMs) / lengthMs));
    if (position.value < 1) frame = requestAnimationFrame(step);
  };
  step();
}
