import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Supervisor } from '../../src/system/supervisor.js';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

function start() {
  const owner = new AbortController();
  const log: string[] = [];
  const reports: (readonly string[])[] = [];
  const { supervise } = new Supervisor({
    signal: owner.signal,
    logError: (line) => log.push(line),
    report: (problems) => reports.push(problems),
  });
  return { owner, log, reports, supervise };
}

function failUntil(ms: number): void {
  if (Date.now() < ms) throw new Error('oops');
}

test('a loop that throws backs off, logs the stack once, and recovers', async () => {
  const { log, reports, supervise } = start();
  const seconds: number[] = [];
  const iteration = () => {
    seconds.push(Date.now() / 1_000);
    failUntil(150_000);
  };
  void supervise('counting', iteration, { wait: 5_000 });
  await vi.advanceTimersByTimeAsync(190_000);
  expect(seconds).toEqual([0, 1, 3, 7, 15, 31, 63, 123, 183, 188]);
  expect(reports).toEqual([['counting failed: oops'], []]);
  expect(log.filter((line) => line.includes('at failUntil'))).toHaveLength(1);
});

test("a loop that recovers or ends clears its own problem, and not another's", async () => {
  const { reports, supervise } = start();
  const second = new AbortController();
  void supervise('a', () => failUntil(500));
  const ended = supervise('b', () => failUntil(Infinity), { signal: second.signal });
  await vi.advanceTimersByTimeAsync(2_000);
  expect(reports.at(-1)).toEqual(['b failed: oops']);
  second.abort();
  await ended;
  expect(reports.at(-1)).toEqual([]);
});

test('an error while waiting neither ends the loop nor makes it spin', async () => {
  const iteration = vi.fn();
  void start().supervise('a', iteration, {
    wait: async () => failUntil(Infinity),
    waitsFirst: true,
  });
  await vi.advanceTimersByTimeAsync(3_500);
  expect(iteration).toHaveBeenCalledTimes(3);
});

test('stopping aborts the iteration, which is not a failure, and leaves no timer', async () => {
  const { owner, log, supervise } = start();
  const loops = [
    supervise('busy', (signal) => new Promise((_, fail) => signal.addEventListener('abort', fail))),
    supervise('idle', () => {}),
  ];
  await vi.advanceTimersByTimeAsync(10);
  owner.abort();
  await Promise.all([...loops, supervise('late', () => failUntil(Infinity))]);
  expect(log).toEqual([]);
  expect(vi.getTimerCount()).toBe(0);
});

test('an iteration can ask for the backoff without a problem', async () => {
  const { log, reports, supervise } = start();
  const iteration = vi.fn(() => 'retry');
  void supervise('a', iteration, { wait: 60_000 });
  await vi.advanceTimersByTimeAsync(8_000);
  expect(iteration).toHaveBeenCalledTimes(4);
  expect([...log, ...reports]).toEqual([]);
});
