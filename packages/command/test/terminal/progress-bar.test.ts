import { afterEach, expect, test, vi } from 'vitest';
import { progressBar } from '../../src/terminal/progress-bar.js';

afterEach(() => void vi.useRealTimers());

function open(terminal: { readonly isTTY?: boolean; readonly columns?: number }) {
  const written: string[] = [];
  const bar = progressBar({ ...terminal, write: (text) => written.push(`${text}`) > 0 });
  return { bar, written };
}

test('prints nothing to a pipe', () => {
  const { bar, written } = open({});

  bar.show('sending', 0.5);
  bar.clear();

  expect(written).toEqual([]);
});

test('redraws one line at most ten times a second, and erases it once', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const { bar, written } = open({ isTTY: true });

  bar.show('sending', 0.5);
  bar.show('too early', 0.6);
  vi.advanceTimersByTime(100);
  bar.show('done', 1.5);
  bar.clear();
  bar.clear();

  expect(written).toEqual([
    `\r${'█'.repeat(12)}${'░'.repeat(12)}  50 % sending\x1b[K`,
    `\r${'█'.repeat(24)} 100 % done\x1b[K`,
    '\r\x1b[K',
  ]);
});

test('never wraps in a narrow terminal', () => {
  const { bar, written } = open({ isTTY: true, columns: 5 });

  bar.show('reading');

  expect(written).toEqual(['\rread\x1b[K']);
});
