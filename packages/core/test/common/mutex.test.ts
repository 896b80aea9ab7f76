import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createMutex } from '../../src/common/mutex.js';

test('work waits for earlier work, and runs even if that failed', async () => {
  const withLock = createMutex();
  const steps: string[] = [];

  const first = withLock(async () => {
    await setImmediate();
    steps.push('first');
    throw new Error('disk full');
  });
  const second = withLock(async () => steps.push('second'));

  await expect(first).rejects.toThrow('disk full');
  await expect(second).resolves.toBe(2);
  expect(steps).toEqual(['first', 'second']);
});
