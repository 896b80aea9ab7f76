import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/**
 * The young generation doubles until it holds this much, so it ends with two halves of 4 MiB each.
 * At V8's minimum of 1 MiB, an event takes more CPU time.
 */
const youngThresholdBytes = 3 * 2 ** 20;

/** How far the heap may outgrow its live objects. With plenty of memory, V8 allows 300 percent. */
const garbagePercent = 30;

/**
 * Keeps this process's heap small, because an agent shares its machine with the apps.
 *
 * The flags are set at run time, because a portable `#!` line can't pass options to `node`, and
 * scripts would inherit `NODE_OPTIONS`.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${garbagePercent}`);
  adjustYoungGrowth();
  new PerformanceObserver(adjustYoungGrowth).observe({ type: 'gc' });
}

/** A running V8 ignores `--max-semi-space-size`, but reads this factor whenever it wants to grow. */
function adjustYoungGrowth(): void {
  setFlagsFromString(`--semi-space-growth-factor=${youngBytes() < youngThresholdBytes ? 2 : 1}`);
}

function youngBytes(): number {
  const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
  return young === undefined ? 0 : young.space_used_size + young.space_available_size;
}
