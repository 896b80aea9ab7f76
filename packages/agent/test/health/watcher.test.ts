import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { CheckResult } from '../../src/health/check.js';
import { type Service, Watcher } from '../../src/health/watcher.js';
import { supervise } from '../system/strict-supervise.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Each tag update, as the time in seconds and the new value. */
let tags: [number, string][];
let log: string[];
/** The gauge value for each service. */
let gauges: Record<string, number | undefined>;

function open(): Watcher {
  const startMs = performance.now();
  tags = [];
  log = [];
  gauges = {};
  const write = (text: string) => void log.push(text);
  return new Watcher({
    supervise,
    gauge(name, value, { service = '' } = {}) {
      if (name === 'service_up') gauges[service] = value;
    },
    log: { debug: write, info: write, warn: write, error: write },
    async setTag(_, value = '') {
      tags.push([Math.round((performance.now() - startMs) / 1_000), value]);
    },
  });
}

const service = (check: Service['check'], every = 1_000): Service => ({
  every,
  failures: 3,
  recoveries: 2,
  check,
});

const bad: CheckResult = { problem: 'status 503' };

test('the tag lists the services that are down', async () => {
  const watcher = open();
  let isFine = true;
  const check = async () => (isFine ? {} : bad);
  watcher.watch(
    new Map([
      ['web', service(check)],
      ['redis', service(check)],
      ['ok', service(async () => ({}))],
    ]),
  );

  await vi.advanceTimersByTimeAsync(10_000);
  isFine = false;
  await vi.advanceTimersByTimeAsync(20_000);
  expect(gauges).toEqual({ web: 0, redis: 0, ok: 1 });
  isFine = true;
  await vi.advanceTimersByTimeAsync(20_000);
  watcher.stop();
  expect(gauges).toEqual({ web: undefined, redis: undefined, ok: undefined });

  expect(tags.at(-1)?.[1]).toBe('');
  expect(tags.map(([, tag]) => tag)).toContain('redis,web');
  expect(log).toContain('web is down: status 503');
  expect(log).toContain('web is up again');
});

test('services that flap are reported, and stay down', async () => {
  const watcher = open();
  const flapping = (phase: number) => {
    let count = phase;
    return async () => (++count % 6 < 3 ? bad : {});
  };
  const names = Array.from({ length: 10 }, (_, index) => `service-${index}`);
  watcher.watch(new Map(names.map((name, index) => [name, service(flapping(index))])));

  await vi.advanceTimersByTimeAsync(200_000);

  expect(log.filter((line) => line.includes('is flapping'))).toHaveLength(10);
  expect(tags.filter(([atS]) => atS > 60)).toEqual([]);
  expect(tags.at(-1)?.[1]).toBe(names.join(','));
  watcher.stop();
});

test('checks of one service never overlap, and checks of many are staggered', async () => {
  const watcher = open();
  const starts: number[] = [];
  let running = 0;
  let most = 0;
  const slow = service(async () => {
    running += 1;
    most = Math.max(most, running);
    await new Promise((resolve) => setTimeout(resolve, 2_500));
    running -= 1;
    return {};
  });
  const quick = service(async () => void starts.push(performance.now() % 1_000) as undefined);
  const others = Array.from({ length: 50 }, (_, index) => [`${index}`, quick] as const);
  watcher.watch(new Map([['slow', slow], ...others]));

  await vi.advanceTimersByTimeAsync(20_000);
  watcher.stop();

  expect(most).toBe(1);
  const inHalf = starts.filter((ms) => ms < 500).length / starts.length;
  expect(inHalf).toBeGreaterThan(0.2);
  expect(inHalf).toBeLessThan(0.8);
});

test('a one-day clock jump has no effect', async () => {
  const watcher = open();
  let checks = 0;
  const check = async () => {
    checks += 1;
    return {};
  };
  watcher.watch(new Map([['web', service(check)]]));
  await vi.advanceTimersByTimeAsync(10_000);
  const before = checks;

  vi.setSystemTime(Date.now() + 86_400_000);
  await vi.advanceTimersByTimeAsync(5_000);
  vi.setSystemTime(Date.now() - 2 * 86_400_000);
  await vi.advanceTimersByTimeAsync(5_000);
  watcher.stop();

  expect(checks - before).toBe(10);
});

test('a service with an inconclusive check keeps its state', async () => {
  const watcher = open();
  let result: CheckResult | undefined = bad;
  watcher.watch(new Map([['web', service(async () => result)]]));
  await vi.advanceTimersByTimeAsync(5_000);

  result = undefined;
  await vi.advanceTimersByTimeAsync(60_000);

  expect(watcher.states.get('web')?.isDown).toBe(true);
  watcher.stop();
});
