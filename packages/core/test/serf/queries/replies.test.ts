import { describe, expect, test } from 'vitest';
import { encodeSerfMessage } from '../../../src/wire/serf-codec.js';
import type { QueryMessage, SerfMessage } from '../../../src/wire/serf-messages.js';
import { aliveOf } from '../../swim/engine-under-test.js';
import { elsewhere, Network, type NodeUnderTest } from '../nodes-under-test.js';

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

describe('a response', () => {
  const asked = () => {
    const all = three();
    all.alpha.ask('who', { timeoutMs: 5_000 });
    all.network.runFor(3_000);
    const query = all.beta.queries[0]?.query ?? -1;
    const respond = (payload: Uint8Array, request = 7) => {
      all.beta.feed({ type: 'respond', request, query, payload });
      return all.beta.result(request);
    };
    return { ...all, respond };
  };

  test('can be sent once', () => {
    const { respond } = asked();

    expect(respond(bytes('one'))).toBe('ok');
    expect(respond(bytes('two'), 8)).toBe('failed to respond to key query: response already sent');
  });

  test('can be sent until the deadline', () => {
    const { network, respond } = asked();
    network.runFor(2_500);

    expect(respond(bytes('late'))).toBe(
      'failed to respond to key query: response is past the deadline',
    );
  });

  test('to an unknown query fails like a late one', () => {
    const { beta } = three();

    beta.feed({ type: 'respond', request: 7, query: 99, payload: bytes('x') });

    expect(beta.result(7)).toBe('failed to respond to key query: response is past the deadline');
  });

  test('that does not fit into a packet is sent by stream, byte for byte', () => {
    const { network, alpha, beta, respond } = asked();
    const payload = new Uint8Array(100_000).fill(65);

    expect(respond(payload)).toBe('ok');
    network.runFor(100);

    expect(beta.outputs.some(({ type }) => type === 'streamUser')).toBe(true);
    expect(alpha.responses()).toEqual([`beta: ${'A'.repeat(100_000)}`]);
  });

  test('that is too large for a stream is refused, and a shorter one can still be sent', () => {
    const { respond } = asked();

    expect(respond(new Uint8Array(1_048_577))).toBe(
      'failed to respond to key query: response exceeds limit of 1048576 bytes',
    );
    expect(respond(bytes('short'), 8)).toBe('ok');
  });
});

test('a response to a reserved tserf query only goes to the member that the query names as its sender', () => {
  const { beta } = three();
  const query = (changes: object) => {
    const alpha = { sourceNode: 'alpha', address: Uint8Array.of(10, 0, 0, 1), port: 7_946 };
    const name = '_serf_tserf_files';
    const common = { ltime: 9, id: 5, filters: undefined, flags: 2, relayFactor: 0, timeout: 1e9 };
    beta.receive({ type: 'query', ...common, ...alpha, name, payload: undefined, ...changes });
    const handle = beta.queries.at(-1)?.query ?? -1;
    beta.feed({ type: 'respond', request: handle, query: handle, payload: bytes('secret') });
    return beta.result(handle);
  };

  expect(query({ port: 666 })).toContain('the query did not come from alpha');
  expect(query({ port: 666, name: 'who' })).toBe('ok');
  expect(beta.outputs.filter(({ type }) => type === 'streamUser')).toHaveLength(1);
});

describe('relays', () => {
  test('send copies of acks and responses, which are counted only once', () => {
    const { network, alpha, beta, gamma } = three();
    for (const node of [alpha, beta, gamma]) node.answer = bytes('yes');

    alpha.ask('who', { relayFactor: 2, timeoutMs: 20_000 });
    network.runFor(25_000);

    // Each of the other two nodes relays its ack and its response through the third.
    expect(carried(network, 'relay')).toHaveLength(4);
    expect(alpha.ended()).toMatchObject({ acks: 3, responses: 3 });
    expect(alpha.node.counters).toMatchObject({
      queryDuplicateAcks: 2,
      queryDuplicateResponses: 2,
    });
  });

  test('deliver a response when the direct path is cut', () => {
    const { alpha, beta, gamma } = three();
    const query = queryOf(alpha, { relayFactor: 1 });
    const before = gamma.outputs.length;

    const outputs = beta.receive(query);

    const relay = outputs.flatMap((each) => (each.type === 'packet' ? [each] : []));
    expect(relay.some(({ to }) => to.port === gamma.endpoint.port)).toBe(true);
    expect(gamma.outputs).toHaveLength(before);
  });

  test('are not used in a cluster with too few members', () => {
    const { network, beta, alpha } = three();
    beta.receive(queryOf(alpha, { relayFactor: 3 }));

    expect(carried(network, 'relay')).toEqual([]);
  });

  test('are not used for a response that is too large for them, which is reported (weakness 7)', () => {
    const { alpha, beta } = three();
    beta.answer = new Uint8Array(970);

    const outputs = beta.receive(queryOf(alpha, { relayFactor: 1, flags: 0 }));
    beta.outputs.push(...outputs);

    expect(beta.outputs).toContainEqual({ type: 'report', code: 'relayTooLarge', limit: 1_024 });
    expect(beta.result(1_001)).toBe('ok');
    beta.feed({
      type: 'respond',
      request: 9,
      query: beta.queries[0]?.query ?? 0,
      payload: bytes(''),
    });
    expect(beta.result(9)).toContain('already sent');
  });

  const relay = (changes: object = {}) => ({
    type: 'relay' as const,
    address: Uint8Array.of(10, 0, 0, 1),
    port: 7_000,
    zone: '',
    node: 'alpha',
    inner: encodeSerfMessage({
      type: 'queryResponse',
      ltime: 1,
      id: 1,
      from: 'gamma',
      flags: 1,
      payload: undefined,
    }),
    ...changes,
  });

  test('forward a message for a member byte for byte', () => {
    const { beta, alpha } = three();

    const outputs = beta.receive(relay());

    expect(outputs).toMatchObject([
      { type: 'packet', to: alpha.endpoint, parts: [Uint8Array.of(8, ...relay().inner)] },
    ]);
  });

  test.each([
    ['to a foreign address', { address: Uint8Array.of(192, 0, 2, 1) }],
    ['to a foreign port', { port: 53 }],
    ['of anything but a query response', { inner: Uint8Array.of(3, 0x80) }],
    ['of a relay', { inner: Uint8Array.of(9, 0x80) }],
  ])('do not forward %s (weakness 9)', (_, changes) => {
    const { beta } = three();

    const outputs = beta.receive(relay(changes));

    expect(outputs).toMatchObject([{ type: 'report', code: 'badMessage' }]);
    expect(beta.node.counters.badMessages).toBe(1);
  });

  test('handle a message for this node itself', () => {
    const under = new Network().start('alpha');
    under.ask('who');
    const { id = -1, ltime = -1 } = under.queries[0] ?? {};
    const inner = encodeSerfMessage({
      type: 'queryResponse',
      ltime,
      id,
      from: 'gamma',
      flags: 1,
      payload: undefined,
    });

    under.receive(relay({ inner }));

    expect(under.acks()).toEqual(['alpha', 'gamma']);
  });

  function queryOf(node: NodeUnderTest, changes: Partial<QueryMessage>): QueryMessage {
    return {
      type: 'query',
      ltime: 9,
      id: 5,
      address: Uint8Array.of(10, 0, 0, 1),
      port: node.endpoint.port,
      sourceNode: node.node.local.name,
      filters: undefined,
      flags: 1,
      relayFactor: 0,
      timeout: 1e9,
      name: 'who',
      payload: undefined,
      ...changes,
    };
  }
});

test('in a large cluster, replies are jittered so that they do not overwhelm the sender', () => {
  const network = new Network();
  const under = network.start('alpha');
  for (let index = 2; index <= 101; index += 1) {
    const message = aliveOf(`m${index}`, index);
    under.feed({ type: 'message', message, from: elsewhere, via: 'packet' });
  }
  const replies = () => carried(network, 'queryResponse').length;

  for (let id = 1; id <= 20; id += 1) {
    under.receive({
      type: 'query',
      ltime: 9,
      id,
      address: Uint8Array.of(10, 0, 0, 2),
      port: 7_946,
      sourceNode: 'm2',
      filters: undefined,
      flags: 1,
      relayFactor: 0,
      timeout: 1e9,
      name: 'who',
      payload: undefined,
    });
  }
  expect(replies()).toBe(0);
  network.runFor(5);
  expect(replies()).toBeGreaterThan(0);
  expect(replies()).toBeLessThan(20);
  network.runFor(6);

  expect(replies()).toBe(20);
});

test('a query with an invalid source address is delivered, and a response to it has no effect', () => {
  const under = new Network().start('alpha');

  under.receive({
    type: 'query',
    ltime: 9,
    id: 5,
    address: Uint8Array.of(1, 2, 3),
    port: 0,
    sourceNode: '',
    filters: undefined,
    flags: 1,
    relayFactor: 200,
    timeout: -1,
    name: 'who',
    payload: undefined,
  });

  expect(under.queries).toHaveLength(1);
  under.feed({
    type: 'respond',
    request: 7,
    query: under.queries[0]?.query ?? 0,
    payload: bytes(''),
  });
  expect(under.result(7)).toContain('past the deadline');
});
