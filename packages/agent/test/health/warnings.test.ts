import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Warnings } from '../../src/health/warnings.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function open() {
  const gauges: Record<string, number | undefined> = {};
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const warnings = new Warnings({
    log: { debug: write, info: write, warn: write, error: write },
    gauge(_, value, { name = '' }) {
      gauges[name] = value;
    },
  });
  return { warnings, gauges, lines };
}

test('the log says what was wrong, because the name of a warning need not be a noun', () => {
  const { warnings, lines } = open();

  warnings.set('plugin', 'behind', 'site is on v1 instead of v2');
  warnings.set('plugin', 'behind', undefined);

  expect(lines).toEqual([
    'warning: site is on v1 instead of v2 [behind]',
    'this warning no longer applies: site is on v1 instead of v2 [behind]',
  ]);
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
