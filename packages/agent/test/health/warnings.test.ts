import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Warnings } from '../../src/health/warnings.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function open() {
  const tags: (string | undefined)[] = [];
  const gauges: Record<string, number | undefined> = {};
  const warnings = new Warnings({
    log: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    gauge(_, value, { name = '' }) {
      gauges[name] = value;
    },
    setTag: async (_, value) => void tags.push(value),
  });
  return { warnings, tags, gauges };
}

test('a warning enters the tag immediately, and is removed at most every ten seconds', async () => {
  const { warnings, tags } = open();

  warnings.set('check', 'shop', 'expires');
  await vi.advanceTimersByTimeAsync(0);
  for (let count = 0; count < 9; count += 1) {
    warnings.set('plugin', 'disk', count % 2 === 0 ? 'full' : undefined);
    await vi.advanceTimersByTimeAsync(1_000);
  }
  warnings.set('check', 'shop', undefined);
  await vi.advanceTimersByTimeAsync(0);
  expect(tags).toEqual(['shop', 'disk,shop']);

  await vi.advanceTimersByTimeAsync(1_000);
  expect(tags).toEqual(['shop', 'disk,shop', 'disk']);
});

test('updating the message of a warning does not reset its age', async () => {
  const { warnings } = open();

  warnings.set('plugin', 'disk', '91 %');
  await vi.advanceTimersByTimeAsync(5_000);
  warnings.set('plugin', 'disk', '92 %');

  expect(warnings.list()).toEqual([{ name: 'disk', message: '92 %', forMs: 5_000 }]);
});

test('a check that passes does not resolve a warning of the plugin with the same name', () => {
  const { warnings, gauges } = open();
  warnings.set('plugin', 'disk', 'full');

  warnings.set('check', 'disk', 'slow');
  warnings.set('check', 'disk', undefined);
  expect(gauges).toEqual({ disk: 1 });

  warnings.clear();
  expect(gauges).toEqual({ disk: undefined });
});

test('many warnings leave room for other tags, and are all listed', async () => {
  const { warnings, tags } = open();

  for (let index = 0; index < 100; index += 1) warnings.set('check', `site-${index}`, 'expires');
  await vi.advanceTimersByTimeAsync(0);

  expect(tags).toEqual([expect.stringMatching(/^site-0,.{80,93}$/)]);
  expect(warnings.list()).toHaveLength(100);
});
