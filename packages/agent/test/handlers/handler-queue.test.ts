import { setImmediate as nextTurn } from 'node:timers/promises';
import { QueryEvent } from '@tserf/core';
import { describe, expect, test, vi } from 'vitest';
import {
  HandlerError,
  HandlerQueue,
  type QueueOptions,
  type RunHandler,
} from '../../src/handlers/handler-queue.js';
import { incomingQuery, userEvent } from '../events.js';
import { eventually } from '../running.js';

const defaults: QueueOptions = {
  kind: 'script',
  name: 'n',
  timeoutMs: undefined,
  concurrency: 1,
  queueLimit: 100,
  retry: { attempts: 0, delayMs: 1, maxDelayMs: 2 },
};

function makeQueue(run: RunHandler, options: Partial<QueueOptions> = {}) {
  const log: string[] = [];
  const ending = new AbortController();
  const host = {
    log: (level: string, text: string) => log.push(`[${level}] ${text}`),
    ending: ending.signal,
  };
  return { queue: new HandlerQueue({ ...defaults, ...options }, run, host), log, ending };
}

/** Creates handler runs that stay pending until the test finishes them. */
function openRuns() {
  const started: string[] = [];
  const ends: (() => void)[] = [];
  const run: RunHandler = (event) => {
    started.push('name' in event ? event.name : event.type);
    return new Promise((resolve) => ends.push(resolve));
  };
  const end = async () => {
    ends.shift()?.();
    await nextTurn();
  };
  return { run, started, end };
}

const never: RunHandler = () => new Promise(() => {});

test('declared queries are counted only when they fail or recover, and never mask a failure', async () => {
  const { queue } = makeQueue(() => Promise.reject(new Error('broken')));
  await queue.add(userEvent('deploy'));

  queue.countQuery('succeeded', {});
  expect(queue.state).toMatchObject({ succeeded: 0, lastResult: 'failed' });
  queue.countQuery('failed', { error: 'disk full' });
  expect(queue.state).toMatchObject({ failed: 2, lastError: 'disk full' });
  queue.countQuery('succeeded', {});
  queue.countQuery('succeeded', {});
  expect(queue.state).toMatchObject({ succeeded: 1, lastResult: 'succeeded' });
  queue.countQuery('succeeded', { isRun: true });
  expect(queue.state).toMatchObject({ succeeded: 2 });
});

test('events are handled serially, and `add` resolves once its event has been handled', async () => {
  const { run, started, end } = openRuns();
  const { queue } = makeQueue(run);
  const handled: string[] = [];

  for (const name of ['a', 'b']) {
    void queue.add(userEvent(name)).then(() => handled.push(name));
  }
  expect(started).toEqual(['a']);
  expect(queue.state).toMatchObject({ running: 1, waiting: 1, lastResult: undefined });
  await end();
  expect([started, handled]).toEqual([['a', 'b'], ['a']]);
  await end();

  expect(handled).toEqual(['a', 'b']);
  expect(queue.state).toMatchObject({ running: 0, succeeded: 2, lastResult: 'succeeded' });
});

test.each([
  { kind: 'plugin', runs: ['first', 'fresh'], dropped: 1 },
  { kind: 'script', runs: ['first', 'expired'], dropped: 0 },
] as const)('a query that expires in the queue of a $kind', async ({ kind, runs, dropped }) => {
  const { run, started, end } = openRuns();
  const { queue } = makeQueue(run, { kind });
  void queue.add(userEvent('first'));
  void queue.add(new QueryEvent({ name: 'expired', deadline: Date.now() - 1 }));
  void queue.add(new QueryEvent({ name: 'fresh' }));

  await end();

  expect(started).toEqual(runs);
  expect(queue.state.dropped).toBe(dropped);
});

test('`concurrency` limits the number of events in progress', async () => {
  const { run, started, end } = openRuns();
  const { queue } = makeQueue(run, { concurrency: 2 });

  for (const name of ['a', 'b', 'c']) void queue.add(userEvent(name));
  expect(started).toEqual(['a', 'b']);
  await end();

  expect(started).toEqual(['a', 'b', 'c']);
});

test('the timeout starts once the handler is ready and the event is dequeued', async () => {
  const takes = (ms: number) => () => new Promise<void>((resolve) => setTimeout(resolve, ms));
  const { queue } = makeQueue(takes(60), { timeoutMs: 1_000, ready: takes(600) });

  await Promise.all([queue.add(userEvent('a')), queue.add(userEvent('b'))]);

  expect(queue.state).toMatchObject({ succeeded: 2, timedOut: 0 });
});

test('events beyond the queue limit are dropped and counted, with one log line', async () => {
  const { run } = openRuns();
  const { queue, log } = makeQueue(run, { queueLimit: 2 });

  for (const name of ['a', 'b', 'c', 'd', 'e']) void queue.add(userEvent(name));

  expect(queue.state).toMatchObject({ running: 1, waiting: 2, dropped: 2 });
  expect(log).toEqual(["[WARN] agent: Queue is full, dropping events for script 'n'"]);
});

describe('a failed run', () => {
  test('logs the reason and the last lines of the output, with control characters escaped', async () => {
    const output = `${'old\n'.repeat(50)}\n\x1b[31mred\r\n${'x'.repeat(2_000)}\n`;
    const { queue, log } = makeQueue(() =>
      Promise.reject(new HandlerError('exit status 3', output)),
    );

    await queue.add(userEvent('u'));

    expect(log[0]).toBe("[ERR] agent: Error invoking script 'n': exit status 3");
    expect(log).toHaveLength(1 + 15);
    expect(log.slice(-2)).toEqual([
      "[ERR] agent: Output of script 'n': \\x1b[31mred",
      `[ERR] agent: Output of script 'n': ${'x'.repeat(500)}`,
    ]);
    expect(queue.state).toMatchObject({
      failed: 1,
      lastResult: 'failed',
      lastError: 'exit status 3',
    });
  });

  test('is retried until it succeeds, before the next event', async () => {
    const runs: string[] = [];
    const run: RunHandler = async (event) => {
      runs.push('name' in event ? event.name : '');
      if (runs.length < 3) throw new Error('not yet');
    };
    const { queue } = makeQueue(run, { retry: { ...defaults.retry, attempts: 5 } });

    await Promise.all([queue.add(userEvent('a')), queue.add(userEvent('b'))]);

    expect(runs).toEqual(['a', 'a', 'a', 'b']);
    expect(queue.state).toMatchObject({ failed: 2, retried: 2, succeeded: 2 });
  });

  test("is abandoned after the last attempt, or after a query's deadline", async () => {
    const fail: RunHandler = () => Promise.reject(new Error('no'));
    const { queue, log } = makeQueue(fail, { retry: { ...defaults.retry, attempts: 2 } });

    await queue.add(userEvent('u'));
    await queue.add(incomingQuery('q', { deadline: Date.now() - 1 }));

    expect(log.filter((line) => line.includes('Gave up'))).toEqual([
      "[ERR] agent: Gave up on user-event: u for script 'n' (attempts: 3)",
      "[ERR] agent: Gave up on query: q for script 'n' (attempts: 1)",
    ]);
  });
});

describe('the timeout', () => {
  const untilAborted: RunHandler = (_event, signal) =>
    new Promise((_resolve, reject) => {
      signal.addEventListener('abort', () => reject(new HandlerError('aborted', 'so far\n')));
    });

  test('aborts the run and counts from its start, not from queueing', async () => {
    const { queue, log } = makeQueue(untilAborted, { timeoutMs: 50 });
    const startMs = performance.now();

    await Promise.all([queue.add(userEvent('a')), queue.add(userEvent('b'))]);

    expect(performance.now() - startMs).toBeGreaterThanOrEqual(99);
    expect(queue.state).toMatchObject({ timedOut: 2, failed: 0, lastResult: 'timed out' });
    expect(log.slice(0, 2)).toEqual([
      "[ERR] agent: Error invoking script 'n': timed out after 50ms",
      "[ERR] agent: Output of script 'n': so far",
    ]);
  });

  test('frees the queue even when the function ignores its signal', async () => {
    const { queue, log } = makeQueue(never, { timeoutMs: 10, abortLimitMs: 20 });

    await queue.add(userEvent('u'));

    expect(queue.state).toMatchObject({ running: 0, timedOut: 1 });
    expect(log).toEqual([
      "[WARN] agent: No longer waiting for script 'n', which is still running 20ms after its timeout",
      "[ERR] agent: Error invoking script 'n': timed out after 10ms",
    ]);
  });
});

test('a long run without a timeout is logged once', async () => {
  vi.useFakeTimers();
  try {
    const { queue, log } = makeQueue(never, { concurrency: 2 });
    const limited = makeQueue(never, { timeoutMs: 60_000 });
    for (const each of [queue, limited.queue]) void each.add(userEvent('u'));
    void queue.add(userEvent('v'));

    await vi.advanceTimersByTimeAsync(30_000);

    const what = "script 'n' after 30s: user-event: u (set a timeout to limit how long it can run)";
    expect(log).toEqual([`[WARN] agent: Still waiting for ${what}`]);
    expect(limited.log).toEqual([]);
  } finally {
    vi.useRealTimers();
  }
});

test('shutdown aborts runs and retries, drops queued events, and does not count as a failure', async () => {
  const signals: AbortSignal[] = [];
  const run: RunHandler = (_event, signal) => {
    signals.push(signal);
    return new Promise((_resolve, reject) => signal.addEventListener('abort', reject));
  };
  const { queue, log, ending } = makeQueue(run, { retry: { ...defaults.retry, attempts: 9 } });
  for (const name of ['a', 'b']) void queue.add(userEvent(name));

  ending.abort();
  await queue.add(userEvent('c'));

  await eventually(() => queue.state.running === 0);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  expect(queue.state).toMatchObject({ failed: 0, lastError: undefined });
  expect(log).toEqual([]);
});

test('a removed handler finishes its run and drops queued events', async () => {
  const { run, started, end } = openRuns();
  const { queue, log } = makeQueue(run);
  const added = ['a', 'b', 'c'].map((name) => queue.add(userEvent(name)));

  queue.remove();
  await end();
  await Promise.all(added);

  expect(started).toEqual(['a']);
  expect(queue.state).toMatchObject({ running: 0, waiting: 0, succeeded: 1 });
  expect(log).toEqual(["[WARN] agent: Removed script 'n' and dropped 2 queued event(s)"]);
});
