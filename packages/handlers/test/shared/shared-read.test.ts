import { expect, test, vi } from 'vitest';
import { sharedRead } from '../../src/shared/shared-read.js';

test('callers that ask together share one read for each key', async () => {
  const read = vi.fn(async (key: string) => key.toUpperCase());
  const shared = sharedRead(read);

  expect(await Promise.all([shared('a'), shared('b'), shared('a')])).toEqual(['A', 'B', 'A']);
  expect(read).toHaveBeenCalledTimes(2);
});

test('a caller never joins a read that has begun', async () => {
  const read = vi.fn(async () => 'new').mockReturnValueOnce(new Promise(() => {}));
  const shared = sharedRead(read);
  const first = shared();
  await vi.waitFor(() => expect(read).toHaveBeenCalled());

  const second = shared();

  expect(second).not.toBe(first);
  expect(await second).toBe('new');
});
