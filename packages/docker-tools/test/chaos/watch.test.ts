import { expect, test } from 'vitest';
import type { Sighting } from '../../src/chaos/sightings.js';
import { Watch } from '../../src/chaos/watch.js';

function watchOf(...seen: readonly [string, string, Sighting['status'], number][]): Watch {
  const watch = new Watch();
  for (const [observer, member, status, afterMs] of seen) {
    watch.add({ observer, member, status }, afterMs);
  }
  return watch;
}

test('a failure is detected when the last agent has seen it, and a suspicion does not count', () => {
  const watch = watchOf(['a', 'c', 'suspect', 100], ['b', 'c', 'failed', 300]);
  expect(watch.detectedMs(['a', 'b'], ['c'])).toBeUndefined();

  watch.add({ observer: 'a', member: 'c', status: 'failed' }, 400);

  expect(watch.detectedMs(['a', 'b'], ['c'])).toBe(400);
  expect(watch.detectedMs(['a', 'b'], ['c', 'd'])).toBeUndefined();
});

test('a cluster has recovered when all agents have seen all members return', () => {
  const watch = watchOf(
    ['a', 'c', 'failed', 100],
    ['b', 'c', 'failed', 110],
    ['a', 'c', 'alive', 500],
  );
  expect(watch.hasFailures).toBe(true);

  watch.add({ observer: 'b', member: 'c', status: 'alive' }, 600);

  expect(watch.hasFailures).toBe(false);
  expect(watch.recoveredMs(200)).toBe(600);
  expect(watch.recoveredMs(700)).toBeUndefined();
});
