import { expect, onTestFinished, test, vi } from 'vitest';
import { showProgress, stopResult } from '../../src/deploy/stopping/stop-command.js';

test('a stop succeeds once all nodes have stopped', () => {
  expect(stopResult('shop', [{ name: 'a' }, { name: 'b' }])).toMatchObject({
    exitCode: 0,
    text: expect.stringContaining('shop has stopped on 2 nodes'),
  });
});

test('a stop fails, and names a node that may run the app', () => {
  expect(stopResult('shop', [{ name: 'a' }, { name: 'b', reason: 'it is stuck' }])).toMatchObject({
    exitCode: 1,
    text: expect.stringContaining('on 1 of 2 nodes\n  It may still run on b: it is stuck'),
  });
});

test('a slow stop names the nodes that it waits for, once for each phase', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const phases = ['draining', 'stopping', 'stopping'];
  const ask = async () => [{ name: 'a' }, { name: 'b', phase: phases.shift() }];
  const lines: string[] = [];
  const waiting = new AbortController();

  const showing = showProgress(ask, { write: (text) => lines.push(String(text)) }, waiting.signal);
  await vi.advanceTimersByTimeAsync(35_000);
  waiting.abort();
  await showing;

  expect(lines).toEqual(['  b: still draining\n', '  b: still stopping\n']);
});
