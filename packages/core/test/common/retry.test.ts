import { expect, test } from 'vitest';
import { retry } from '../../src/common/retry.js';

test('retries the work until it succeeds', async () => {
  let attempts = 0;
  const work = async () => {
    attempts += 1;
    if (attempts < 3) throw new Error('not yet');
    return attempts;
  };

  expect(await retry(work, { pausesMs: [0, 0, 0] })).toBe(3);
});

test('gives up when the retries are exhausted, the error is not retryable, or the signal is aborted', async () => {
  let attempts = 0;
  const work = async () => {
    attempts += 1;
    throw new Error(`failure ${attempts}`);
  };

  await expect(retry(work, { pausesMs: [0] })).rejects.toThrow('failure 2');
  await expect(retry(work, { pausesMs: [0], canRetry: () => false })).rejects.toThrow('failure 3');
  const signal = AbortSignal.abort(new Error('stopped'));
  await expect(retry(work, { pausesMs: [60_000], signal })).rejects.toThrow('stopped');
});
