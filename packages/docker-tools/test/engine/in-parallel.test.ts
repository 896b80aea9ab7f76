import { expect, test } from 'vitest';
import { inParallel } from '../../src/engine/in-parallel.js';

test('respects the concurrency limit and preserves the order of results', async () => {
  let running = 0;
  let most = 0;

  const results = await inParallel([3, 1, 2, 0], 2, async (turns) => {
    most = Math.max(most, ++running);
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    running--;
    return turns * 10;
  });

  expect(results).toEqual([30, 10, 20, 0]);
  expect(most).toBe(2);
});

test('after a failure, starts no more tasks and waits for the running ones', async () => {
  const ended: number[] = [];

  const work = inParallel([1, 2, 3], 2, async (item) => {
    if (item === 1) throw new Error('first');
    await new Promise((resolve) => setImmediate(resolve));
    ended.push(item);
  });

  await expect(work).rejects.toThrow('first');
  expect(ended).toEqual([2]);
});
