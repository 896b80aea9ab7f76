import { recordIo } from '@tserf/command/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MergedOutput } from '../../src/exec/commands/merged-output.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function start(...nodes: string[]) {
  const { io, stdout } = recordIo();
  return { stdout, output: new MergedOutput({ io, flags: { format: 'text' } }, nodes) };
}

test('identical output appears once, however it is split, and a silent node delays it by a second', () => {
  const { output, stdout } = start('a', 'b', 'c', 'silent');

  output.add('b', 'one\ntw');
  output.add('c', 'other\nunfinished');
  output.add('a', 'one\ntwo\n');
  output.add('b', 'o\n');
  vi.advanceTimersByTime(1_000);

  expect(stdout()).toBe('a, b | one\na, b | two\nc | other\n');
});

test('a node cannot control the terminal, or overwrite its label', () => {
  const { output, stdout } = start('a');

  output.add('a', '\x1b[2J\rb | fine');
  output.end('a');

  expect(stdout()).toBe('a | \\x1b[2J\\rb | fine\n');
});

test('an endless line is not buffered in memory', () => {
  const { output, stdout } = start('a', 'b');

  output.add('a', 'x'.repeat(300_000));

  expect(stdout().length).toBeGreaterThan(300_000);
});
