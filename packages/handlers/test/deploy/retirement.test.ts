import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Removal } from '../../src/deploy/app/app.js';
import { stopApps } from '../../src/deploy/removal/retirement.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function app(drainMs: number, removal: Removal = {}) {
  return { drainMs, isEmpty: async () => false, retire: vi.fn(async () => removal) };
}

test('a retired node stops each app after its drain, which a release cannot drag out', async () => {
  const apps = {
    shop: app(5_000, { keptData: '/data' }),
    slow: app(86_400_000),
    site: app(0, { mayStillRun: true }),
  };

  const notes = stopApps(new Map(Object.entries(apps)));
  await vi.advanceTimersByTimeAsync(4_999);
  expect(apps.shop.retire).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(120_000);

  expect(await notes).toEqual([
    'shop has stopped (its data is kept in /data)',
    'slow has stopped',
    'site is not run by tserf, so stop it yourself',
  ]);
});

test('an app that cannot be stopped is an error, and the others still stop', async () => {
  const apps = { boxed: app(0), shop: app(5_000) };
  apps.boxed.retire.mockRejectedValue(new Error('Docker is down'));

  const result = stopApps(new Map(Object.entries(apps))).catch(String);
  await vi.advanceTimersByTimeAsync(5_000);

  expect(await result).toBe('Error: boxed may still be running: Docker is down; shop has stopped');
});
