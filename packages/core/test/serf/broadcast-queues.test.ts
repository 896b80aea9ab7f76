import { expect, test } from 'vitest';
import { BroadcastQueues, queueDepthLimit } from '../../src/serf/broadcast-queues.js';
import { serfOptions } from './nodes-under-test.js';

const message = (letter: string, length: number) => new TextEncoder().encode(letter.repeat(length));
const letters = (messages: readonly Uint8Array[]) =>
  messages.map((each) => String.fromCharCode(each[0] ?? 0)).join('');

const all = () => 'all' as const;

function queuesOf(changes: Parameters<typeof serfOptions>[2] = {}): BroadcastQueues {
  return new BroadcastQueues(serfOptions('alpha', 7_946, changes));
}

test.each([
  [0, 100, 4_096],
  [1_024, 100, 1_024],
  [16, 100, 200],
  [16, 101, 202],
])('with a minimum depth of %d and %d members a queue is pruned to %d', (min, members, limit) => {
  expect(queueDepthLimit({ minQueueDepth: min, maxQueueDepth: 4_096 }, members)).toBe(limit);
});

test('a packet is filled with intents first, then queries, then events', () => {
  const queues = queuesOf();
  queues.events.add(message('e', 40));
  queues.queries.add(message('q', 20));
  queues.intents.add(message('i', 10));

  expect(letters(queues.collect(1, all, 200))).toBe('iqe');
});

test('a message that does not fit waits for the next packet', () => {
  const queues = queuesOf();
  queues.events.add(message('e', 40));
  queues.queries.add(message('q', 20));
  queues.intents.add(message('i', 10));

  // The first two messages take 10 + 3 and 20 + 3 bytes. With a limit of 79 bytes, that leaves
  // exactly the 43 bytes that the event needs.
  expect(letters(queues.collect(1, all, 78))).toBe('iq');
  expect(letters(queues.collect(1, all, 79))).toBe('iqe');
});

test('the retransmit limit grows with the number of members', () => {
  const transmitLimit = (memberCount: number) => {
    const queues = queuesOf();
    queues.intents.add(message('i', 10));
    let count = 0;
    while (queues.collect(memberCount, all, 100).length > 0) count += 1;
    return count;
  };

  // The local profile has a multiplier of 2. Below ten members, there is one transmission for each
  // other member.
  expect(transmitLimit(3)).toBe(2);
  expect(transmitLimit(4)).toBe(3);
  expect(transmitLimit(9)).toBe(4);
  expect(transmitLimit(10)).toBe(4);
  expect(transmitLimit(100)).toBe(6);
});

test('a queue at its warning depth is reported, a shorter one is not', () => {
  const queues = queuesOf({ queueDepthWarning: 3 });
  for (const letter of ['a', 'b', 'c']) queues.events.add(message(letter, 10));
  for (const letter of ['a', 'b']) queues.intents.add(message(letter, 10));

  expect(queues.check(1)).toEqual([
    { type: 'report', code: 'queueDepth', queue: 'Event', depth: 3, dropped: 0 },
  ]);
});

test('an overlong queue drops its most-transmitted messages and reports how many', () => {
  const queues = queuesOf({ queueDepthWarning: 3, maxQueueDepth: 2 });
  queues.intents.add(message('s', 10), { token: 7 });
  queues.collect(100, all, 100);
  for (const letter of ['a', 'b']) queues.intents.add(message(letter, 10));

  expect(queues.check(1)).toEqual([
    { type: 'report', code: 'queueDepth', queue: 'Intent', depth: 3, dropped: 1 },
  ]);
  expect(queues.intents.takeFinished()).toEqual([{ token: 7, outcome: 'pruned' }]);
  expect(letters(queues.collect(100, all, 100))).toBe('ba');
});

test('dropped messages are reported below the warning depth too', () => {
  const queues = queuesOf({ queueDepthWarning: 100, maxQueueDepth: 2 });
  for (const letter of ['a', 'b', 'c']) queues.events.add(message(letter, 10));

  expect(queues.check(1)).toEqual([
    { type: 'report', code: 'queueDepth', queue: 'Event', depth: 3, dropped: 1 },
  ]);
});

test('queue length is also bounded between checks', () => {
  const queues = queuesOf({ maxQueueDepth: 10 });
  for (let index = 0; index < 1_000; index += 1) queues.events.add(message('e', 10));

  expect(queues.events.length).toBeLessThanOrEqual(80);
  expect(queues.events.length + queues.events.dropped).toBe(1_000);
});

test('a message that is too large for any packet is rejected', () => {
  const queues = queuesOf();

  expect(queues.events.add(message('e', 1_396))).toBe(false);
  expect(queues.events.add(message('e', 1_395))).toBe(true);
});

test('the longest message still fits after encryption has reduced the free space', () => {
  const queues = queuesOf();
  queues.setPacketOverhead(29);

  expect(queues.events.add(message('e', 1_367))).toBe(false);
  expect(queues.events.add(message('e', 1_366))).toBe(true);
  expect(letters(queues.collectOversized(1, all))).toBe('e');
});
