import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { oneAtATime } from '../../src/common/one-at-a-time.js';

test('work waits for earlier work, and runs even if that failed', async () => {
  const inTurn = oneAtATime();
  const steps: string[] = [];

  const first = inTurn(async () => {
    await setImmediate();
    steps.push('first');
    throw new Error('disk full');
  });
  const second = inTurn(async () => steps.push('second'));

  await expect(first).rejects.toThrow('disk full');
  await expect(second).resolves.toBe(2);
  expect(steps).toEqual(['first', 'second']);
});
