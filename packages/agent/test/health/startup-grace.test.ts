import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NodeServices } from '../../src/health/node-services.js';
import { type ServiceCheck, ServiceTracker } from '../../src/health/services.js';
import { StateFiles } from '../../src/state/state-files.js';
import { supervise } from '../system/strict-supervise.js';

const graceMs = 60_000;
let dir: string;
let running: ServiceTracker[];

beforeEach(() => {
  vi.useFakeTimers();
  dir = mkdtempSync(join(tmpdir(), 'tserf-grace-'));
  running = [];
});

afterEach(async () => {
  for (const tracker of running) await tracker.stop();
  vi.useRealTimers();
  rmSync(dir, { recursive: true });
});

/** Starts the checks as an agent does. `changes` records the tags after each change. */
async function startAgent(check: ServiceCheck, everyMs = 5_000, isChanging = () => false) {
  const tags = new Map<string, string>();
  const changes: string[] = [];
  const setTag = async (name: string, value: string | undefined) => {
    if (value === undefined) tags.delete(name);
    else tags.set(name, value);
    changes.push([...tags.keys()].sort().join('+'));
  };
  const ignore = () => {};
  const node = new NodeServices({
    setTag: (_, name, value) => setTag(name, value),
    flushTags: async () => {},
    log: ignore,
  });
  const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
  const changed = () => node.checksChanged();
  const tracker = new ServiceTracker(
    {
      supervise,
      dir,
      log,
      gauge: ignore,
      problem: ignore,
      stateFiles: new StateFiles({ warn: ignore, logError: ignore }),
      setTag,
      changed,
      isChanging,
    },
    node,
  );
  running.push(tracker);
  node.beginStartup(graceMs);
  tracker.watch('web', check, { everyMs });
  node.endStartup();
  await Promise.all([node.drainStarting(), vi.advanceTimersByTimeAsync(2_000)]);
  return { tracker, node, changes };
}

test('a service that takes 8 s to start is drained in the meantime, and is never down', async () => {
  const readyMs = Date.now() + 8_000;
  const { tracker, node, changes } = await startAgent(() => Date.now() >= readyMs, 3_600_000);
  expect(changes).toEqual(['drain']);
  expect(node.list()).toEqual([{ name: 'web', condition: 'starting' }]);

  await vi.advanceTimersByTimeAsync(8_000);

  expect(changes).toEqual(['drain', '']);
  expect(tracker.list()).toMatchObject([{ state: 'up', day: 1 }]);
});

test('a service that never starts is down after the grace period, and never in the pool', async () => {
  const { tracker, changes } = await startAgent(() => ({ problem: 'refused' }));

  await vi.advanceTimersByTimeAsync(graceMs - 3_000);
  expect(tracker.list()).toMatchObject([{ state: 'starting', reason: 'refused' }]);
  await vi.advanceTimersByTimeAsync(4_000);

  expect(changes).toEqual(['drain', 'down+drain', 'down']);
});

test('a restart of the agent does not drain a healthy service', async () => {
  expect((await startAgent(() => true)).changes).toEqual([]);
});

test('a service that was down stays down across a restart of the agent', async () => {
  const before = await startAgent(() => false);
  await vi.advanceTimersByTimeAsync(graceMs);
  await before.tracker.stop();

  const { tracker, changes } = await startAgent(() => false);

  expect(changes).toEqual(['down']);
  expect(tracker.list()).toMatchObject([{ state: 'down' }]);
});

test('an inconclusive check does not keep a service out of its pool', async () => {
  expect((await startAgent(() => 'unknown')).changes).toEqual([]);
});

test('a service that is added later gets no grace period', async () => {
  const { tracker, changes } = await startAgent(() => true);

  tracker.watch('db', () => false);
  await vi.advanceTimersByTimeAsync(5_000);

  expect(changes).toEqual(['down']);
});

test('a change that is resumed keeps its service drained only until a check passes', async () => {
  const readyMs = Date.now() + 2 * graceMs;
  const isChanging = () => true;
  const { changes } = await startAgent(() => Date.now() >= readyMs, 5_000, isChanging);

  await vi.advanceTimersByTimeAsync(2 * graceMs);

  expect(changes).toEqual(['drain', '']);
});
