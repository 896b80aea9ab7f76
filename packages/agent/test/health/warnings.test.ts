import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Warnings } from '../../src/health/warnings.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function open() {
  const gauges: Record<string, number | undefined> = {};
  const warnings = new Warnings({
    log: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    gauge(_, value, { name = '' }) {
      gauges[name] = value;
    },
  });
  return { warnings, gauges };
}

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
