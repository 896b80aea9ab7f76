import { describe, expect, test } from 'vitest';
import type { Tags } from '../../../src/serf/member.js';
import { encodeFilters } from '../../../src/serf/queries/query-filters.js';
import { ReceivedQueries } from '../../../src/serf/queries/received-queries.js';
import { targetedEvent } from '../../../src/serf/queries/targeted-event.js';
import { encodeFilter, type QueryFilter } from '../../../src/wire/serf-codec.js';
import type { QueryMessage } from '../../../src/wire/serf-messages.js';
import { contextUnderTest } from '../nodes-under-test.js';

/** Creates the handler for a node's received queries, and records its outputs. */
function queries(tags: Tags = { role: 'web' }) {
  const { context, outputs } = contextUnderTest();
  const acked: number[] = [];
  const internal: string[] = [];
  const answer = (_operation: unknown, { name }: QueryMessage) => void internal.push(name);
  const known = new ReceivedQueries(context, {
    tags: () => tags,
    replies: { ack: ({ id }) => acked.push(id), respond: () => undefined },
    keys: { answer },
    conflicts: { answer: (query) => answer('conflict', query) },
  });
  const take = (changes: Partial<QueryMessage>) => known.take({ ...query, ...changes });
  const events = () => outputs.flatMap((each) => (each.type === 'event' ? [each.event] : []));
  const asked = () => events().flatMap((event) => (event.type === 'query' ? [event] : []));
  const reports = () => outputs.filter(({ type }) => type === 'report');
  return { context, outputs, known, take, reports, acked, events, asked, internal };
}

const query: QueryMessage = {
  type: 'query',
  ltime: 1,
  id: 1,
  address: Uint8Array.of(10, 0, 0, 9),
  port: 7_946,
  sourceNode: 'alpha',
  filters: undefined,
  flags: 0,
  relayFactor: 0,
  timeout: 1e9,
  name: 'load',
  payload: undefined,
};

test('queries with one Lamport time are distinguished by their id, and each is rebroadcast once', () => {
  const { take } = queries();

  expect(take({ ltime: 1, id: 1, flags: 0 })).toBe(true);
  expect(take({ ltime: 1, id: 1, flags: 0 })).toBe(false);
  expect(take({ ltime: 1, id: 2, flags: 0 })).toBe(true);
  expect(take({ ltime: 1, id: 3, flags: 1 })).toBe(true);
});

test('a direct query is not rebroadcast, and does not move the clock', () => {
  const { take, known, asked } = queries();

  expect(take({ ltime: 7, id: 1, flags: 2 })).toBe(false);
  expect(known.seen.clock.time).toBe(0);
  expect(asked()).toHaveLength(1);
});

test("a query from before Serf's window is dropped silently if it was sent before this node joined", () => {
  const { known, take, reports, context, asked } = queries();
  known.seen.clock.witness(1_512);

  expect(take({ ltime: 1_000 })).toBe(false);
  expect(take({ ltime: 1_001 })).toBe(true);
  expect(asked().map(({ ltime }) => ltime)).toEqual([1_001]);
  expect(context.badMessages).toBe(0);
  expect(reports()).toEqual([]);
});

test('a query that a burst has overtaken is still delivered', () => {
  const { take } = queries();
  for (const ltime of [1, 10_000]) take({ ltime });

  expect([take({ ltime: 2 }), take({ ltime: 1 })]).toEqual([true, false]);
});

test('a query whose sender has an invalid name is refused', () => {
  const { take, asked, context } = queries();

  expect(take({ sourceNode: 'x'.repeat(513), flags: 0 })).toBe(false);
  expect(context.badMessages).toBe(1);
  expect(take({ sourceNode: 'x'.repeat(512), flags: 0 })).toBe(true);
  expect(asked()).toHaveLength(1);
});

test('the number of queries with one Lamport time is limited', () => {
  const { take, context } = queries();

  const taken = Array.from({ length: 2_000 }, (_, id) => take({ ltime: 1, id, flags: 0 }));

  expect(taken.filter(Boolean)).toHaveLength(1_024);
  expect(context.badMessages).toBe(2_000 - 1_024);
});

test('a query for this node is acked on request and delivered to the application', () => {
  const { take, acked, asked } = queries();

  take({ id: 1, flags: 1 });
  take({ id: 2, flags: 0 });

  expect(acked).toEqual([1]);
  expect(asked().map(({ id }) => id)).toEqual([1, 2]);
});

test('internal queries are not delivered to the application', () => {
  const { take, asked, internal } = queries();

  take({ id: 1, name: '_serf_ping' });
  take({ id: 2, name: '_serf_list-keys' });
  take({ id: 3, name: '_serf_conflict' });

  expect(asked()).toEqual([]);
  expect(internal).toEqual(['_serf_list-keys', '_serf_conflict']);
});

test('queries below the minimum Lamport time are dropped silently', () => {
  const { known, take, asked, context } = queries();
  known.seen.ignoreBefore(5);

  expect(take({ ltime: 4 })).toBe(false);
  expect(take({ ltime: 5 })).toBe(true);

  expect(asked().map(({ ltime }) => ltime)).toEqual([5]);
  expect(context.badMessages).toBe(0);
});

describe('filters', () => {
  const byNode = (...nodes: string[]): QueryFilter => ({ type: 'node', nodes });
  const byTag = (tag: string, expression: string): QueryFilter => ({
    type: 'tag',
    tag,
    expression,
  });

  test.each([
    [[byNode('alpha', 'beta')], true],
    [[byNode('alpha')], false],
    [[byNode()], false],
    [[byTag('role', '^w')], true],
    [[byTag('role', 'e')], true],
    [[byTag('role', 'db')], false],
    [[byTag('dc', '.*')], true],
    [[byTag('dc', '^$')], true],
    [[byTag('dc', '.')], false],
    [[byTag('__proto__', '^$')], true],
    [[byTag('constructor', '^$')], true],
    [[byNode('beta'), byTag('role', 'web')], true],
    [[byNode('beta'), byTag('role', 'db')], false],
  ])('%j: %s', (filters, isForUs) => {
    const { take, asked } = queries();

    const isPassedOn = take({ filters: filters.map(encodeFilter) });

    expect(asked().length === 1).toBe(isForUs);
    expect(isPassedOn).toBe(true);
  });

  test('an invalid filter matches no member and is counted, and the query is rebroadcast', () => {
    const { take, asked, context } = queries();
    const garbage = [[0], [1, 0xc1], [7, 0x90], [1], [0, 0xdd, 0xff, 0xff, 0xff, 0xff]];

    for (const [index, bytes] of garbage.entries()) {
      expect(take({ id: index, filters: [Uint8Array.from(bytes)] })).toBe(true);
    }

    expect(asked()).toEqual([]);
    expect(context.badMessages).toBe(garbage.length);
  });

  test.each([
    'n[',
    '(?=a)',
    '(a)\\1',
    '(a{1000}){1000}',
    'x{999}'.repeat(5),
    `((${'a?'.repeat(50)}){10}){10}`,
    `(${'a?'.repeat(50)}){900,}`,
    '\\pL'.repeat(65),
    `(?i)[${'B-\u{1e900}'.repeat(9)}]`,
    `(?i)${'[a-\\x{10ffff}]'.repeat(9)}`,
    'a'.repeat(5_000),
  ])('the invalid expression %j matches no member and is reported', (expression) => {
    const { take, asked, reports } = queries();

    take({ filters: [encodeFilter(byTag('role', expression))] });

    expect(asked()).toEqual([]);
    expect(reports()).toMatchObject([{ type: 'report', code: 'badExpression', expression }]);
  });

  test.each(['(?i)^WEB$', '^(web|db|cache)$', '(?i)[v-x][d-f]b', '[a-z]{3}', '^.{0,255}$'])(
    'the expression %j is valid',
    (expression) => {
      const { take, asked, reports } = queries();

      take({ filters: [encodeFilter(byTag('role', expression))] });

      expect(asked()).toHaveLength(1);
      expect(reports()).toEqual([]);
    },
  );

  test('an expression that takes exponential time in a backtracking engine matches quickly', () => {
    // With backtracking, this test would never end.
    const { take, asked } = queries({ role: 'a'.repeat(500) });

    for (let id = 0; id < 50; id += 1) {
      take({ id, filters: [encodeFilter(byTag('role', '^(a+)+b$'))] });
    }

    expect(asked()).toEqual([]);
  });

  test("the cost limit applies to all of a query's expressions combined", () => {
    const { take, asked, reports } = queries({ role: 'a'.repeat(500) });
    const costly = encodeFilter(byTag('role', 'a{90}'));

    take({ id: 1, filters: [costly] });
    take({ id: 2, filters: Array.from({ length: 10 }, () => costly) });

    expect(asked().map(({ id }) => id)).toEqual([1]);
    expect(reports()).toMatchObject([{ code: 'badExpression' }]);
  });
});

test('a slow query can still be answered after thousands of quick ones', () => {
  const { known, take, outputs } = queries();
  take({ flags: 2 });
  for (let handle = 2; handle < 5_000; handle += 1) {
    take({ flags: 2 });
    known.respond(handle, handle, undefined);
  }

  known.respond(1, 1, undefined);

  expect(outputs.at(-1)).toEqual({ type: 'done', request: 1, error: undefined });
});

describe('a targeted user event', () => {
  const { name, filterTags } = targetedEvent('deploy');
  const payload = Uint8Array.of(1);
  const filters = (more: Tags) =>
    encodeFilters({ filterNodes: [], filterTags: { ...filterTags, ...more } });

  test('is delivered as a user event with its sender, and acked', () => {
    const { take, events, acked } = queries();

    take({ id: 7, ltime: 3, flags: 1, name, payload, filters: filters({ role: '^web$' }) });

    expect(acked).toEqual([7]);
    expect(events()).toEqual([
      { type: 'user', ltime: 3, id: 7, name: 'deploy', payload, from: 'alpha', coalesce: false },
    ]);
  });

  test('is rebroadcast but not delivered where the tags do not match', () => {
    const { take, events, acked } = queries();

    expect(take({ flags: 1, name, payload, filters: filters({ role: '^db$' }) })).toBe(true);

    expect([...acked, ...events()]).toEqual([]);
  });

  test("is not delivered if another tag fails the same expression as tserf's own", () => {
    const { take, events } = queries();

    take({ name, payload, filters: filters({ role: '^1$' }) });

    expect(events()).toEqual([]);
  });
});
