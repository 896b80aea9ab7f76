import { expect, test } from 'vitest';
import { QueryResponse } from '../../src/cluster/cluster-events.js';
import { type QueryUpdate, RunningQuery } from '../../src/cluster/query.js';

const ack = (from: string): QueryUpdate => ({ type: 'ack', from });
const response = (from: string, payload = '') => new QueryResponse({ from, payload });

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const read: T[] = [];
  for await (const item of source) read.push(item);
  return read;
}

const ignore = () => {};

test('every reader sees all acks and responses, whenever it starts', async () => {
  const query = new RunningQuery('load', ignore);
  query.add(ack('a'));
  const early = Promise.all([all(query), all(query.acks()), all(query.responses())]);
  query.add(response('a', '1'));
  await new Promise((resolve) => setImmediate(resolve));
  query.add(ack('b'));
  query.done(false);

  const expected = [[ack('a'), response('a', '1'), ack('b')], ['a', 'b'], [response('a', '1')]];
  expect(await early).toEqual(expected);
  expect(await Promise.all([all(query), all(query.acks()), all(query.responses())])).toEqual(
    expected,
  );
});

test('a query continues when a reader stops', async () => {
  const query = new RunningQuery('load', ignore);
  query.add(response('a'));
  for await (const { from } of query.responses()) {
    expect(from).toBe('a');
    break;
  }
  query.add(response('b'));
  query.done(true);

  expect((await query.finished).responses.map(({ from }) => from)).toEqual(['a', 'b']);
});

test('closing a query ends its iterators and ignores later responses', async () => {
  let closings = 0;
  const query = new RunningQuery('load', () => (closings += 1));
  const reading = all(query);
  query.add(ack('a'));
  query.close();
  query.close();
  query.add(ack('b'));
  query.done(true);

  expect(closings).toBe(1);
  expect(await reading).toEqual([ack('a')]);
  expect(await query.finished).toEqual({ acks: ['a'], responses: [], early: false, dropped: 0 });
});

test('responses beyond the limits are dropped and counted', async () => {
  const query = new RunningQuery('load', ignore, { answers: 3, bytes: 4 });

  expect(query.add(response('a', 'four'))).toBe(true);
  expect(query.add(response('b', 'x'))).toBe(false);
  expect(query.add(ack('a'))).toBe(true);
  expect(query.add(ack('b'))).toBe(true);
  expect(query.add(ack('c'))).toBe(false);
  query.done(false);

  expect(await query.finished).toMatchObject({ acks: ['a', 'b'], dropped: 2 });
});
