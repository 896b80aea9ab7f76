import { describe, expect, test } from 'vitest';
import type { SerfMessage } from '../../../src/wire/serf-messages.js';
import { Network, type NodeUnderTest } from '../nodes-under-test.js';

const bytes = (text: string) => new TextEncoder().encode(text);

/** Starts three nodes and joins them into a cluster. */
function three(): {
  network: Network;
  alpha: NodeUnderTest;
  beta: NodeUnderTest;
  gamma: NodeUnderTest;
} {
  const network = new Network();
  const [alpha, beta, gamma] = network.cluster('alpha', 'beta', 'gamma');
  if (alpha === undefined || beta === undefined || gamma === undefined) throw new Error('empty');
  network.carried.length = 0;
  return { network, alpha, beta, gamma };
}

const carried = (network: Network, type: SerfMessage['type']) =>
  network.carried.filter(({ message }) => message.type === type);

test("a query reaches every member once, and all acks and responses arrive, including this node's", () => {
  const { network, alpha, beta, gamma } = three();
  for (const node of [alpha, beta, gamma]) node.answer = bytes(`I am ${node.node.local.name}`);

  alpha.ask('who', { payload: bytes('?') });
  network.runFor(30_000);

  expect(alpha.result(1)).toBe('ok');
  expect(alpha.acks()).toEqual(['alpha', 'beta', 'gamma']);
  expect(alpha.responses()).toEqual(['alpha: I am alpha', 'beta: I am beta', 'gamma: I am gamma']);
  expect(alpha.ended()).toMatchObject({ request: 1, acks: 3, responses: 3, early: false });
  for (const node of [alpha, beta, gamma]) {
    expect(node.queries).toMatchObject([
      { name: 'who', payload: bytes('?'), from: 'alpha', ltime: 1 },
    ]);
  }
  expect(alpha.node.counters).toMatchObject({ queries: 1, queryAcks: 3, queryResponses: 3 });
});

test('the notices of a query are in order: started, request done, results, query done', () => {
  const { network, alpha } = three();
  alpha.outputs.length = 0;

  alpha.ask('who');
  network.runFor(30_000);

  const types = alpha.outputs
    .map(({ type }) => type)
    .filter((type) => type.startsWith('query') || type === 'done');
  expect(types.slice(0, 3)).toEqual(['queryStarted', 'done', 'queryAck']);
  expect(types.at(-1)).toBe('queryDone');
});

test('the default timeout grows with the cluster, and an explicit one overrides it', () => {
  const { network, alpha } = three();
  const startMs = network.nowMs;

  expect(alpha.ask('who')).toContainEqual({
    type: 'queryStarted',
    request: 1,
    // 16 intervals of 100 ms, for up to nine members.
    deadlineMs: startMs + 1_600,
  });
  expect(alpha.ask('who', { timeoutMs: 250 })).toContainEqual({
    type: 'queryStarted',
    request: 1,
    deadlineMs: startMs + 250,
  });
  expect(alpha.queries.map(({ deadlineMs }) => deadlineMs - startMs)).toEqual([1_600, 250]);
});

test('a sent query has the same fields as Serf’s', () => {
  const { network, alpha } = three();

  alpha.ask('uptime', {
    payload: bytes('hello'),
    timeoutMs: 2_000,
    filterNodes: ['beta'],
    filterTags: { role: '^w' },
    relayFactor: 1,
  });
  network.runFor(2_000);

  expect(carried(network, 'query')[0]?.message).toEqual({
    type: 'query',
    ltime: 1,
    id: expect.any(Number),
    address: Uint8Array.of(10, 0, 0, 1),
    port: alpha.endpoint.port,
    sourceNode: 'alpha',
    filters: ['0091a462657461', '0182a445787072a25e77a3546167a4726f6c65'].map((hex) =>
      Uint8Array.from(Buffer.from(hex, 'hex')),
    ),
    flags: 1,
    relayFactor: 1,
    timeout: 2e9,
    name: 'uptime',
    payload: bytes('hello'),
  });
});

describe('a query is rejected with Serf’s message and not sent', () => {
  const refused = (changes: Parameters<NodeUnderTest['ask']>[1], name = 'who', options = {}) => {
    const under = new Network().start('alpha', options);
    under.ask(name, changes);
    expect(under.node.stats()).toMatchObject({ query_queue: '0', query_time: '1' });
    expect(under.outputs.filter(({ type }) => type.startsWith('query'))).toEqual([]);
    return under.result(1);
  };

  test('if it is too large', () => {
    expect(refused({ payload: new Uint8Array(1_024) })).toBe('query exceeds limit of 1024 bytes');
  });

  test('if its name is reserved, except for the ping without a payload', () => {
    const error = "Queries cannot contain the '_serf_' prefix";
    expect(refused({}, '_serf_x')).toBe(error);
    expect(refused({ payload: bytes('x') }, '_serf_ping')).toBe(error);
    expect(refused({}, '_serf_list-keys')).toBe(error);
  });

  test('with an old protocol version', () => {
    expect(refused({}, 'who', { protocol: 3 })).toBe('Feature not supported');
  });

  test('with a relay factor that does not fit into a byte', () => {
    expect(refused({ relayFactor: 256 })).toContain('between 0 and 255');
  });
});

test('a reserved tserf query reaches the applications, although its name is internal', () => {
  const { network, alpha, beta } = three();
  beta.answer = bytes('fine');

  alpha.ask('_serf_tserf_state', { filterNodes: ['beta'] });
  network.runFor(2_000);

  expect(alpha.responses()).toEqual(['beta: fine']);
});

test('a higher limit allows a larger query', () => {
  const under = new Network().start('alpha', { querySizeLimit: 2_048 });

  under.ask('who', { payload: new Uint8Array(1_024) });

  expect(under.result(1)).toBe('ok');
});

test('only members that match the filters respond', () => {
  const network = new Network();
  const [alpha, beta] = ['alpha', 'beta', 'gamma'].map((name) =>
    network.start(name, { tags: { role: name === 'beta' ? 'web' : 'db' } }),
  ) as [NodeUnderTest, NodeUnderTest, NodeUnderTest];
  network.join(beta, alpha);
  network.runFor(3_000);

  alpha.ask('who', { filterTags: { role: '^w' } });
  network.runFor(20_000);

  expect(alpha.acks()).toEqual(['beta']);
  expect(alpha.queries).toEqual([]);
});

test('all members ack a ping query, and it is not delivered to the application', () => {
  const { network, alpha, beta } = three();

  alpha.ask('_serf_ping');
  network.runFor(20_000);

  expect(alpha.acks()).toEqual(['alpha', 'beta', 'gamma']);
  expect([...alpha.queries, ...beta.queries]).toEqual([]);
});

describe('a received result', () => {
  const response = (changes: object = {}) => ({
    type: 'queryResponse' as const,
    ltime: 1,
    id: 0,
    from: 'beta',
    flags: 0,
    payload: bytes('x'),
    ...changes,
  });

  function asking(changes: Parameters<NodeUnderTest['ask']>[1] = {}) {
    const network = new Network();
    const alpha = network.start('alpha');
    alpha.ask('who', { timeoutMs: 1_000, ...changes });
    const { id } = alpha.queries[0] ?? { id: -1 };
    return { network, alpha, id };
  }

  test('counts once for each sender, separately for acks and responses', () => {
    const { alpha, id } = asking();

    for (const flags of [0, 0, 1, 1]) alpha.receive(response({ id, flags }));

    expect(alpha.acks()).toEqual(['alpha', 'beta']);
    expect(alpha.responses()).toEqual(['beta: x']);
    expect(alpha.node.counters).toMatchObject({
      queryDuplicateAcks: 1,
      queryDuplicateResponses: 1,
      badMessages: 0,
    });
  });

  test('is rejected if it matches no running query', () => {
    const { alpha, id } = asking();

    alpha.receive(response({ id: id + 1 }));
    alpha.receive(response({ id, ltime: 2 }));

    expect(alpha.responses()).toEqual([]);
    expect(alpha.node.counters.badMessages).toBe(2);
  });

  test('is ignored after the deadline', () => {
    const { network, alpha, id } = asking();
    network.runFor(1_001);

    alpha.receive(response({ id }));

    expect(alpha.responses()).toEqual([]);
    expect(alpha.ended()).toMatchObject({ acks: 1, responses: 0 });
  });

  test('is ignored if it is an ack that was not requested', () => {
    const { alpha, id } = asking({ requestAck: false });

    alpha.receive(response({ id, flags: 1 }));

    expect(alpha.acks()).toEqual([]);
  });

  test('is dropped when there are too many senders', () => {
    const { alpha, id } = asking();

    for (let index = 0; index < 200; index += 1) {
      alpha.receive(response({ id, from: `ghost ${index}` }));
    }

    expect(alpha.responses()).toHaveLength(64);
    expect(alpha.node.counters.badMessages).toBe(136);
  });

  test('may come from a member that joined after the query was sent (weakness 8)', () => {
    const { alpha, id } = asking();

    for (const from of ['late 1', 'late 2', 'late 3']) alpha.receive(response({ id, from }));

    expect(alpha.responses()).toHaveLength(3);
  });

  test('two queries with one Lamport time are distinguished (weakness 8)', () => {
    const under = new Network().start('alpha');
    under.feed({
      type: 'query',
      request: 1,
      query: { ...defaults, name: 'one' },
    });
    under.feed({ type: 'query', request: 2, query: { ...defaults, name: 'two' } });

    expect(under.queries.map(({ ltime }) => ltime)).toEqual([1, 2]);
    const acked = under.outputs.flatMap((each) => (each.type === 'queryAck' ? [each.request] : []));
    expect(acked).toEqual([1, 2]);
  });

  const defaults = {
    payload: bytes(''),
    filterNodes: [],
    filterTags: {},
    requestAck: true,
    relayFactor: 0,
    timeoutMs: 0,
    isDirect: false,
    endEarly: false,
  };
});

describe('a direct query', () => {
  const direct = { isDirect: true, endEarly: true, requestAck: false };

  test('is answered in one round trip, and no other member sees it', () => {
    const { network, alpha, beta, gamma } = three();
    for (const node of [alpha, beta, gamma]) node.answer = bytes('yes');

    alpha.ask('who', { ...direct, filterNodes: ['beta'], payload: bytes('x'.repeat(50_000)) });
    network.runFor(10);

    expect(alpha.responses()).toEqual(['beta: yes']);
    expect(alpha.ended()).toMatchObject({ responses: 1, early: true });
    network.runFor(5_000);
    expect(gamma.queries).toEqual([]);
  });

  test('gets its ack and response over TCP regardless of size, and so needs no UDP', () => {
    const { network, alpha, beta } = three();
    beta.answer = bytes('yes');
    network.carried.length = 0;

    alpha.ask('who', { ...direct, requestAck: true, filterNodes: ['beta'] });
    network.runFor(10);

    expect(alpha.acks()).toEqual(['beta']);
    expect(alpha.responses()).toEqual(['beta: yes']);
    expect(network.carried.map(({ message }) => message.type)).not.toContain('queryResponse');
  });

  test('does not advance the Lamport clocks, so that gossiped queries still reach everyone', () => {
    const { network, alpha, beta, gamma } = three();
    beta.answer = bytes('yes');
    for (let count = 0; count < 3_000; count += 1) {
      alpha.ask('who', { ...direct, filterNodes: ['beta'] });
      if (count % 100 === 0) network.runFor(10);
    }
    network.runFor(10);
    expect(beta.queries).toHaveLength(3_000);

    gamma.ask('all', {});
    network.runFor(2_000);

    expect(gamma.acks()).toEqual(['alpha', 'beta', 'gamma']);
  });

  test('requires the names of its recipients', () => {
    const { alpha } = three();

    expect(alpha.ask('who', direct)).toContainEqual({
      type: 'done',
      request: 1,
      error: 'a direct query needs the names of its targets',
    });
  });
});

describe('a query that may finish early', () => {
  test('finishes when all members have acked and responded', () => {
    const { network, alpha, beta, gamma } = three();
    for (const node of [alpha, beta, gamma]) node.answer = bytes('yes');
    const startMs = network.nowMs;

    alpha.ask('who', { endEarly: true, timeoutMs: 20_000 });
    while (alpha.ended() === undefined && network.nowMs < startMs + 20_000) network.runFor(10);

    expect(alpha.ended()).toMatchObject({ acks: 3, responses: 3, early: true });
    expect(network.nowMs - startMs).toBeLessThan(20_000);
    network.runFor(30_000);
    expect(alpha.outputs.filter(({ type }) => type === 'queryDone')).toHaveLength(1);
  });

  test('does not wait for members that the filters exclude, and finishes immediately if they exclude all', () => {
    const { alpha } = three();
    alpha.answer = bytes('yes');

    alpha.ask('who', { endEarly: true, filterNodes: ['alpha'] });
    expect(alpha.ended()).toMatchObject({ acks: 1, responses: 1, early: true });

    const { beta } = three();
    beta.ask('who', { endEarly: true, filterTags: { role: 'n[' } });
    expect(beta.ended()).toMatchObject({ acks: 0, responses: 0, early: true });
  });

  test('does not wait for members that have left or failed', () => {
    const { network, alpha, beta, gamma } = three();
    for (const node of [alpha, beta]) node.answer = bytes('yes');
    gamma.isUp = false;

    alpha.ask('who', { endEarly: true, timeoutMs: 120_000 });
    network.runFor(60_000);

    expect(alpha.ended()).toMatchObject({ acks: 2, responses: 2, early: true });
  });

  test('does not wait for responses to a ping query', () => {
    const under = new Network().start('alpha');

    under.ask('_serf_ping', { endEarly: true });

    expect(under.ended()).toMatchObject({ acks: 1, responses: 0, early: true });
  });

  test('ignores late duplicates without counting them as invalid', () => {
    const under = new Network().start('alpha');
    under.answer = bytes('yes');
    under.ask('who', { endEarly: true });
    const { id = -1 } = under.queries[0] ?? {};

    const copy = { type: 'queryResponse', ltime: 1, id, from: 'alpha', flags: 1 } as const;
    under.receive({ ...copy, payload: undefined });

    expect(under.node.counters.badMessages).toBe(0);
  });
});
