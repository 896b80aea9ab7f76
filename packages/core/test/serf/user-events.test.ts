import { describe, expect, test } from 'vitest';
import { UserEvents, userEventLimitBytes } from '../../src/serf/user-events.js';
import { BroadcastQueue } from '../../src/swim/broadcast-queue.js';
import { contextUnderTest } from './nodes-under-test.js';

const bytes = (text: string) => new TextEncoder().encode(text);

/** Adds an event from another member. */
function take(
  known: UserEvents,
  event: {
    readonly ltime: number;
    readonly name: string;
    readonly payload: Uint8Array | undefined;
  },
): boolean {
  return known.take({ ...event, coalesce: false });
}

function events(userEventSizeLimit = 512) {
  const { context, outputs } = contextUnderTest({ userEventSizeLimit });
  const queue = new BroadcastQueue({ retransmitMult: 4, limit: 1_000 });
  return { events: new UserEvents(context, queue), context, outputs, queue };
}

test('events with one Lamport time are distinguished by name and payload', () => {
  const { events: known } = events();

  expect(take(known, { ltime: 1, name: 'first', payload: bytes('test') })).toBe(true);
  expect(take(known, { ltime: 1, name: 'first', payload: bytes('newpayload') })).toBe(true);
  expect(take(known, { ltime: 1, name: 'second', payload: bytes('other') })).toBe(true);
  expect(take(known, { ltime: 1, name: 'first', payload: bytes('test') })).toBe(false);
});

test('an event without a payload and one with an empty payload are the same; the first one is delivered', () => {
  const { events: known, outputs } = events();

  expect(take(known, { ltime: 1, name: 'first', payload: undefined })).toBe(true);
  expect(take(known, { ltime: 1, name: 'first', payload: bytes('') })).toBe(false);
  expect(take(known, { ltime: 2, name: 'first', payload: bytes('') })).toBe(true);
  expect(take(known, { ltime: 2, name: 'first', payload: undefined })).toBe(false);
  expect(outputs).toMatchObject([
    { event: { ltime: 1, payload: undefined } },
    { event: { ltime: 2, payload: bytes('') } },
  ]);
  expect(known.groups(false).events).toEqual([
    { ltime: 1, events: [{ name: 'first', payload: undefined }] },
    { ltime: 2, events: [{ name: 'first', payload: bytes('') }] },
  ]);
});

describe('after a burst', () => {
  /** Has received the events 1 to 2,000, except for 7. */
  function afterBurst() {
    const made = events();
    const takeAt = (ltime: number) => take(made.events, { ltime, name: 'e', payload: undefined });
    for (let ltime = 1; ltime <= 2_000; ltime += 1) if (ltime !== 7) takeAt(ltime);
    made.outputs.length = 0;
    const wait = (ms: number) => {
      made.context.nowMs += ms;
      made.events.recent.expire(made.context.nowMs);
    };
    return { ...made, takeAt, wait };
  }

  test('an event that was overtaken is delivered, and a duplicate is not', () => {
    const { takeAt } = afterBurst();

    expect([takeAt(7), takeAt(7), takeAt(8)]).toEqual([true, false, false]);
  });

  test('only an event that never arrived in time counts as lost, and only once', () => {
    const { events: known, takeAt, outputs } = afterBurst();
    takeAt(33_000);
    outputs.length = 0;

    expect([takeAt(6), takeAt(7), takeAt(7), takeAt(8)]).not.toContain(true);

    expect(outputs).toEqual([
      { type: 'report', code: 'tooOld', kind: 'userEvent', name: 'e', ltime: 7, clockTime: 33_001 },
    ]);
    expect(known.seen.tooOld).toBe(1);
  });

  test("a push/pull has more than Serf's 512 events for a minute, and a join never", () => {
    const { events: known, wait } = afterBurst();
    const counts = (isJoin: boolean) =>
      Object.values(known.groups(isJoin)).map(({ length }) => length);

    expect(counts(false)).toEqual([512, 1_487]);
    expect(counts(true)).toEqual([512, 0]);
    wait(61_000);
    expect(counts(false)).toEqual([512, 0]);
  });
});

test('only events from before this node met its cluster are marked as replayed', () => {
  const { events: known, outputs } = events();
  const takeAt = (ltime: number) => take(known, { ltime, name: 'e', payload: undefined });

  takeAt(1);
  known.seen.clock.witness(4);
  known.met(5, true);
  for (const ltime of [4, 5]) takeAt(ltime);

  const marks = outputs.map((output) => Object(output).event.isReplayed);
  expect(marks).toEqual([true, true, false]);
});

test('an event above the size limit is refused', () => {
  const { events: known, context } = events();
  const payload = new Uint8Array(userEventLimitBytes);

  expect(take(known, { ltime: 1, name: '', payload })).toBe(true);
  expect(take(known, { ltime: 1, name: 'x', payload })).toBe(false);
  expect(context.badMessages).toBe(1);
});

test('the events in a push/pull are in order and limited in size (weakness 22)', () => {
  const { events: known } = events();
  const payload = new Uint8Array(9_000);
  for (let ltime = 1; ltime <= 512; ltime += 1) {
    for (const name of ['a', 'b']) take(known, { ltime, name, payload });
  }

  const groups = known.groups(false).events.filter((group) => group !== undefined);

  const times = groups.map((group) => group.ltime);
  expect(times).toEqual([...times].sort((a, b) => a - b));
  expect(times.at(-1)).toBe(512);
  const size = groups.flatMap((group) => group.events).length * payload.length;
  expect(size).toBeLessThanOrEqual(4 * 1_024 * 1_024);
});

test('the size of all events with one Lamport time is limited (weakness 22)', () => {
  const { events: known, context } = events();
  const payload = new Uint8Array(9_000);

  const taken = Array.from({ length: 100 }, (_, index) =>
    take(known, { ltime: 1, name: `event ${index}`, payload }),
  );

  expect(taken.filter(Boolean)).toHaveLength(28);
  expect(context.badMessages).toBe(72);
});

test('a thousand members can send an event at the same time', () => {
  const { events: known, context } = events();

  const taken = Array.from({ length: 1_000 }, (_, index) =>
    take(known, { ltime: 1, name: 'nightly', payload: bytes(`${index} `.padEnd(200, 'x')) }),
  );

  expect(taken.every(Boolean)).toBe(true);
  expect(context.badMessages).toBe(0);
});

test('a flood of events does not prevent later ones', () => {
  const { events: known, context } = events();
  const payload = new Uint8Array(9_000);
  for (let ltime = 1; ltime <= 135; ltime += 1)
    for (let index = 0; index < 28; index += 1)
      take(known, { ltime, name: `flood ${index}`, payload });

  expect(take(known, { ltime: 136, name: 'news', payload: bytes('x'.repeat(300)) })).toBe(true);
  expect(take(known, { ltime: 1, name: 'flood 0', payload })).toBe(false);
  expect(context.badMessages).toBe(0);
});

test('the boundary between name and payload matters', () => {
  const { events: known } = events();

  expect(take(known, { ltime: 1, name: 'a', payload: bytes('b') })).toBe(true);
  expect(take(known, { ltime: 1, name: 'ab', payload: bytes('') })).toBe(true);
  expect(take(known, { ltime: 1, name: 'a', payload: Uint8Array.of(0xff) })).toBe(true);
  expect(take(known, { ltime: 1, name: 'a\u00ff', payload: undefined })).toBe(true);
});

describe('sending', () => {
  const sent = (name: string, payload: Uint8Array | undefined, sizeLimit?: number) => {
    const { events: known, outputs, queue } = events(sizeLimit);
    known.seen.clock.increment();
    known.send(7, { name, payload, coalesce: true });
    const done = outputs.find((output) => output.type === 'done');
    const delivered = outputs.flatMap((output) => (output.type === 'event' ? [output.event] : []));
    return { known, done, delivered, queued: queue.collect(0, 100_000, 1) };
  };

  test('delivers the event here, queues the same bytes as Serf, and advances the clock by one', () => {
    const { known, done, delivered, queued } = sent('deploy', bytes('v1'));

    expect(done).toEqual({ type: 'done', request: 7, error: undefined });
    expect(delivered).toEqual([
      {
        type: 'user',
        ltime: 1,
        name: 'deploy',
        payload: bytes('v1'),
        coalesce: true,
        isReplayed: false,
      },
    ]);
    expect(Buffer.from(queued[0] ?? []).toString('hex')).toBe(
      '0384a24343c3a54c54696d6501a44e616d65a66465706c6f79a75061796c6f6164a27631',
    );
    expect(known.seen.clock.time).toBe(2);
  });

  test.each([
    ['nil', undefined, 0xc0],
    ['an empty text', bytes(''), 0xa0],
  ])('keeps a payload that is %s', (_what, payload, last) => {
    const { delivered, queued } = sent('nopay', payload);

    expect(delivered).toMatchObject([{ payload }]);
    expect(queued[0]?.at(-1)).toBe(last);
  });

  test.each([
    [512, 513, 'user event exceeds configured limit of 512 bytes before encoding'],
    [512, 512, 'encoded user event exceeds configured limit of 512 bytes after encoding'],
    [9_216, 9_217, 'user event exceeds configured limit of 9216 bytes before encoding'],
    [9_216, 9_216, 'encoded user event exceeds configured limit of 9216 bytes after encoding'],
  ])('with a limit of %d bytes rejects %d with Serf’s error message', (sizeLimit, size, error) => {
    const { known, done, delivered, queued } = sent('name', new Uint8Array(size - 4), sizeLimit);

    expect(done).toEqual({ type: 'done', request: 7, error });
    expect([delivered, queued]).toEqual([[], []]);
    expect(known.seen.clock.time).toBe(1);
  });

  test('counts the bytes of a name, not its characters', () => {
    expect(sent('ü'.repeat(256), bytes('')).done).toMatchObject({
      error: 'encoded user event exceeds configured limit of 512 bytes after encoding',
    });
    expect(sent('ü'.repeat(257), bytes('')).done).toMatchObject({
      error: 'user event exceeds configured limit of 512 bytes before encoding',
    });
  });

  test('delivers an invalid name in the form that others receive, and ignores its echo', () => {
    const { known, delivered } = sent('a\ud800b', bytes(''));

    expect(delivered).toMatchObject([{ name: 'a\ufffdb' }]);
    expect(take(known, { ltime: 1, name: 'a\ufffdb', payload: undefined })).toBe(false);
  });
});

test('events below the minimum Lamport time are dropped silently, but still advance the clock', () => {
  const { events: known, context, outputs } = events();
  known.seen.ignoreBefore(10);
  known.seen.ignoreBefore(5);

  expect(take(known, { ltime: 9, name: 'old', payload: undefined })).toBe(false);
  expect(known.seen.clock.time).toBe(10);
  expect(take(known, { ltime: 10, name: 'new', payload: undefined })).toBe(true);
  expect(context.badMessages).toBe(0);
  expect(outputs).toHaveLength(1);
});
