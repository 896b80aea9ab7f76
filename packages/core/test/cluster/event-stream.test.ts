import { expect, test } from 'vitest';
import { EventStream } from '../../src/cluster/event-stream.js';

const unwatched = () => undefined;
const weightless = () => 0;

test('a reader gets earlier events, then waits for more', async () => {
  const stream = new EventStream<number>(unwatched, weightless);
  stream.push(1);

  expect(await stream.next()).toEqual({ done: false, value: 1 });
  const next = stream.next();
  stream.push(2);

  expect(await next).toEqual({ done: false, value: 2 });
});

async function readAll<T>(stream: EventStream<T>): Promise<{ read: T[]; error?: unknown }> {
  const read: T[] = [];
  try {
    for await (const value of stream) read.push(value);
    return { read };
  } catch (error) {
    return { read, error };
  }
}

test('a slow reader gets the events that fit, and then an error in place of a gap', async () => {
  const stream = new EventStream<number>(unwatched, weightless, { items: 1_000, bytes: 1 });
  for (let value = 0; value < 5_000; value += 1) stream.push(value);
  stream.end();

  expect(await readAll(stream)).toEqual({
    read: Array.from({ length: 1_000 }, (_, index) => index),
    error: expect.objectContaining({ code: 'EVENTS_LOST' }),
  });
  expect(stream.dropped).toBe(1);
});

test('unread events are also limited by size', async () => {
  const stream = new EventStream<string>(unwatched, (text) => text.length, { items: 10, bytes: 5 });
  for (const text of ['aaa', 'b', 'cc', 'e']) stream.push(text);
  stream.end();

  expect(await readAll(stream)).toMatchObject({
    read: ['aaa', 'b'],
    error: { code: 'EVENTS_LOST' },
  });
});

test('a reader that stops gets no more events', async () => {
  const gone: unknown[] = [];
  const stream = new EventStream<number>((left) => gone.push(left), weightless);
  stream.push(1);

  for await (const _ of stream) break;
  stream.push(2);

  expect(gone).toEqual([stream]);
  expect(await stream.next()).toEqual({ done: true, value: undefined });
});

test('after an error, unread events can still be read', async () => {
  const stream = new EventStream<number>(unwatched, weightless);
  stream.push(1);
  stream.end(new Error('died'));

  expect(await stream.next()).toEqual({ done: false, value: 1 });
  await expect(stream.next()).rejects.toThrow('died');
});
