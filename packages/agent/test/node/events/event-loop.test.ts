import { QueryEvent, UserEvent } from '@tserf/core';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { EventLoop } from '../../../src/node/events/event-loop.js';
import { member } from '../../rpc/fake-host.js';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const user = (name: string, coalesce: boolean, ltime = 1) =>
  new UserEvent({ name, ltime, coalesce });
const query = new QueryEvent({ name: 'load' });

function setUp() {
  const loop = new EventLoop();
  const delivered: string[] = [];
  loop.subscribe((event) => delivered.push('name' in event ? event.name : event.type));
  return { loop, delivered };
}

test('the first event of a name is delivered immediately, and subsequent ones are coalesced', () => {
  const { loop, delivered } = setUp();

  loop.take({ type: 'member-join', members: [member('a')] });
  loop.take(user('deploy', true, 1));
  vi.advanceTimersByTime(25);
  expect(delivered).toEqual(['deploy']);

  for (const ltime of [2, 3, 4]) loop.take(user('deploy', true, ltime));
  vi.advanceTimersByTime(900);
  expect(delivered).toEqual(['deploy']);
  vi.advanceTimersByTime(200);
  expect(delivered).toEqual(['deploy', 'member-join', 'deploy']);
});

test('queries and non-coalescing events are delivered immediately', () => {
  const { loop, delivered } = setUp();

  loop.take({ type: 'member-join', members: [member('a')] });
  loop.take(user('held', true));
  loop.take(user('now', false));
  loop.take(query);

  expect(delivered).toEqual(['now', 'load']);
  vi.advanceTimersByTime(1_100);
  expect(delivered).toEqual(['now', 'load', 'held', 'member-join']);
});

test('a flood of events is delivered early, and none is lost', () => {
  const { loop, delivered } = setUp();

  for (let index = 0; index < 20_000; index += 1) loop.take(user(`e${index}`, true));
  expect(delivered.length).toBeGreaterThan(8_000);
  vi.advanceTimersByTime(1_100);

  expect(delivered).toHaveLength(20_000);
});

test('nothing is delivered after stopping', () => {
  const { loop, delivered } = setUp();

  loop.take(user('held', true));
  loop.stop();
  loop.take(user('now', false));
  vi.advanceTimersByTime(5_000);

  expect(delivered).toEqual([]);
});
