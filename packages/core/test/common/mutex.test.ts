import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { createMutex } from '../../src/common/mutex.js';

test('a task waits for the previous one, and runs even if that one failed', async () => {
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
