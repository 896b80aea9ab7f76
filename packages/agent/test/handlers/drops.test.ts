import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { RecentDrops } from '../../src/handlers/drops.js';
import { LostEventsWarning } from '../../src/main/lost-events-warning.js';
import { userEvent } from '../events.js';
import { cleanUpHandlers, dir, start, until } from './started-handlers.js';

cleanUpHandlers();
afterEach(() => void vi.useRealTimers());

async function withFullQueue() {
  const script = until(join(dir, 'never'));
  const started = await start(() => ({
    handlers: [{ name: 'slow', script, on: 'user', queue: 2 }],
  }));
  for (let ltime = 1; ltime <= 10; ltime += 1) started.handlers.take(userEvent('a', { ltime }));
  return started;
}

test('events that a full queue has dropped are a warning', async () => {
  const { handlers } = await withFullQueue();

  expect(handlers.warnings()).toMatchObject([
    { name: 'handler.slow', message: expect.stringContaining('it has dropped events') },
  ]);
});

test('events that are still queued when the agent stops are logged', async () => {
  const { handlers, log } = await withFullQueue();

  await handlers.stop();

  expect(log).toContain("[WARN] agent: Stopping script 'slow' and dropping 2 queued event(s)");
});

test('the warning ends ten minutes after the last drop, and an expired query is none', () => {
  const drops = new RecentDrops();
  drops.add('full', 500);
  drops.add('abandoned', 1_000);
  drops.add('expired', 500_000);

  expect(drops.warning(600_000)).toMatch(/queue was full.*; it has given up/);
  expect(drops.warning(601_000)).toBeUndefined();
});

test('events that the engine has dropped are a warning for ten minutes', () => {
  vi.useFakeTimers();
  const warn = vi.fn();
  const warning = new LostEventsWarning(warn);

  for (const count of [3, 4]) warning.add({ type: 'eventsLost', cause: 'backlog', count });
  expect(warn).toHaveBeenLastCalledWith(expect.stringContaining('queries were dropped'));
  vi.advanceTimersByTime(600_001);

  expect(warn).toHaveBeenLastCalledWith(undefined);
});
