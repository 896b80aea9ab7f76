import { UserEvent } from '@tserf/core';
import { expect, test } from 'vitest';
import { UserCoalescer } from '../../../src/node/events/user-coalescer.js';

const periods = { quietMs: 1_000, periodMs: 3_000 };

/**
 * Parses shorthand such as `deploy@3:v1`: an event with the name deploy, Lamport time 3 and payload
 * v1.
 */
function event(text: string): UserEvent {
  const [, name = '', ltime = '', payload = ''] = /^(.*)@(\d+):(.*)$/.exec(text) ?? [];
  return new UserEvent({ name, ltime: Number(ltime), payload, coalesce: true });
}

function flush(coalescer: UserCoalescer, nowMs: number): string[] {
  return coalescer
    .flush(nowMs)
    .map(({ name, ltime, payload }) => `${name}@${ltime}:${new TextDecoder().decode(payload)}`);
}

test.each([
  ['only the newest event of a name is delivered', ['a@1:x', 'a@3:y', 'a@2:z'], ['a@3:y']],
  [
    'all events with the same Lamport time are delivered',
    ['a@2:x', 'a@2:y', 'a@1:z'],
    ['a@2:x', 'a@2:y'],
  ],
  ['events of different names are independent', ['a@1:x', 'b@1:x', 'a@2:y'], ['b@1:x', 'a@2:y']],
])('%s', (_, given, expected) => {
  const coalescer = new UserCoalescer(periods);
  for (const text of given) coalescer.add(event(text), 0);

  expect(flush(coalescer, 20)).toEqual(expected);
  expect(flush(coalescer, 20)).toEqual([]);
});

test('the first event of a name is due immediately, and later ones after a quiet period or three seconds', () => {
  const coalescer = new UserCoalescer(periods);
  expect(coalescer.add(event('a@1:'), 0)).toBe(20);
  expect(flush(coalescer, 20)).toEqual(['a@1:']);

  for (let nowMs = 500; nowMs <= 2_500; nowMs += 500) coalescer.add(event(`a@${nowMs}:`), nowMs);
  expect(coalescer.dueMs).toBe(3_020);
  expect(flush(coalescer, 3_019)).toEqual([]);
  expect(flush(coalescer, 3_020)).toEqual(['a@2500:']);

  expect(coalescer.add(event('a@9:'), 3_100)).toBe(4_020);
  expect(flush(coalescer, 4_020)).toEqual([]);
  expect(coalescer.dueMs).toBe(Infinity);
  expect(coalescer.add(event('a@9:'), 4_100)).toBe(4_120);
});

test('all events are due when the limit is exceeded, and none is lost', () => {
  const coalescer = new UserCoalescer(periods, { limitBytes: 6_500 });
  for (const text of ['a@1:', 'b@1:', 'a@2:']) expect(coalescer.add(event(text), 0)).toBe(20);

  expect(coalescer.add(event(`c@1:${'x'.repeat(1_000)}`), 0)).toBe(-Infinity);

  expect(flush(coalescer, 0)).toEqual(['b@1:', 'a@2:', `c@1:${'x'.repeat(1_000)}`]);
  expect(coalescer.dueMs).toBe(Infinity);
});
