import { Client } from '@tserf/client';
import { describe, expect, test, vi } from 'vitest';
import {
  alpha,
  answer,
  FakeHost,
  FakeQuery,
  ok,
  query,
  type RawClient,
  request,
  startServer,
  text,
} from './fake-host.js';

const record = (from: string, payload: string, type: string) =>
  `83${text('From')}${text(from)}${text('Payload')}${payload}${text('Type')}${text(type)}`;
const done = record('', 'c0', 'done');
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Sends a query with sequence number `seq`. Resolves when the host has received it. */
async function ask(client: RawClient, host: FakeHost, seq = 1, body = '80'): Promise<FakeQuery> {
  host.lastQuery = undefined;
  client.send(request('query', seq), body);
  return vi.waitUntil(() => host.lastQuery, { interval: 5, timeout: 30_000 });
}

describe('a query', () => {
  test('ends when its client disconnects', async () => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();
    await ask(client, rpc.host, 1, `81${text('Name')}${text('load')}`);
    (await ask(client, rpc.host, 2, `81${text('Name')}${text('over')}`)).done();
    await pause(100);

    client.socket.destroy();

    await expect.poll(() => rpc.host.asked.length).toBe(3);
    expect(rpc.host.asked.at(-1)).toEqual(['end of query', 'load']);
  });

  test('is passed on with all its fields', async () => {
    await using rpc = await startServer();
    await using client = await Client.connect(rpc);

    await client.query('load', '15m', {
      filterNodes: ['alpha', 'beta'],
      filterTags: { role: 'web|db' },
      requestAck: true,
      relayFactor: 255,
      timeoutMs: 800,
      early: true,
    });
    await client.query('bare');

    const bare = {
      filterNodes: [],
      filterTags: {},
      requestAck: false,
      relayFactor: 0,
      timeoutMs: 0,
      early: false,
    };
    expect(rpc.host.asked).toEqual([
      [
        'query',
        'load',
        new Uint8Array(Buffer.from('15m')),
        {
          filterNodes: ['alpha', 'beta'],
          filterTags: { role: 'web|db' },
          requestAck: true,
          relayFactor: 255,
          timeoutMs: 800,
          early: true,
        },
      ],
      ['query', 'bare', undefined, bare],
    ]);
  });

  test.each([
    ['the shortest time-out', '01', 1e-6],
    ['a negative one', 'ff', -1e-6],
    ['the longest one', 'd37fffffffffffffff', 2 ** 63 / 1e6],
  ])('%s is passed on', async (_what, timeout, timeoutMs) => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();

    await ask(client, rpc.host, 1, `81${text('Timeout')}${timeout}`);

    expect(rpc.host.asked).toEqual([
      ['query', '', undefined, expect.objectContaining({ timeoutMs })],
    ]);
  });

  test('is acknowledged before its records are sent', async () => {
    const host = new FakeHost();
    host.query = async () => {
      const query = new FakeQuery();
      query.ack('alpha');
      query.response('alpha', undefined);
      await pause(10);
      query.response('beta', Buffer.from('x'));
      query.response('gamma', new Uint8Array(0));
      query.done();
      return query as never;
    };
    await using rpc = await startServer({}, host);
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('query', 1), '80');

    await client.expect(ok(1), ok(1), record('alpha', 'c0', 'ack'));
    await client.expect(ok(1), record('alpha', 'c0', 'response'));
    await client.expect(ok(1), record('beta', 'c40178', 'response'), ok(1));
    await client.expect(record('gamma', 'c400', 'response'), ok(1), done);
  });

  test('finishes shortly after the last response', async () => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();
    const asked = await ask(client, rpc.host);
    await client.expect(ok(1));

    asked.ack('alpha');
    asked.done();
    const startMs = performance.now();
    // A response during the pause is too late.
    asked.response('late', new Uint8Array(1));

    await client.expect(ok(1), record('alpha', 'c0', 'ack'), ok(1), done);
    expect(performance.now() - startMs).toBeGreaterThan(40);
  });

  test('does not block its connection, and several can run concurrently', async () => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();
    const first = await ask(client, rpc.host, 1);
    const second = await ask(client, rpc.host, 2);
    await client.expect(ok(1), ok(2));

    client.send(request('stop', 3), `81${text('Stop')}01`);
    await client.expect(ok(3));
    second.ack('alpha');
    await client.expect(ok(2), record('alpha', 'c0', 'ack'));
    // `stop` only applies to streams, so the query continues.
    first.done();
    await client.expect(ok(1), done);
  });

  test('has no records if it is refused', async () => {
    const host = new FakeHost();
    host.query = () => Promise.reject(new Error('query exceeds limit of 1024 bytes'));
    await using rpc = await startServer({}, host);
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('query', 1), '80', request('stop', 2), '80');

    await client.expect(answer(1, 'query exceeds limit of 1024 bytes'), ok(2));
  });

  test.each([
    [`82${text('Name')}${text('_serf_x')}${text('Payload')}c0`, false],
    [`82${text('Name')}${text('_serf_ping')}${text('Payload')}c400`, false],
    [`82${text('Name')}${text('_serf_ping')}${text('Payload')}c0`, true],
    [`81${text('Name')}${text('_serf_ping')}`, true],
    [`81${text('Name')}${text('_serf_tserf_x')}`, true],
    [`82${text('Name')}${text('_serf_tserf_x')}${text('Payload')}c400`, false],
    [`81${text('Name')}${text('serf_x')}`, true],
  ])('reserved names: %s is accepted: %s', async (body, isTaken) => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();

    client.send(request('query', 1), body);

    const refusal = answer(1, "Queries cannot contain the '_serf_' prefix");
    await client.expect(isTaken ? ok(1) : refusal);
  });

  test('does no harm when its client has disconnected', async () => {
    await using rpc = await startServer();
    const client = await (await rpc.connect()).shakeHands();
    const asked = await ask(client, rpc.host);
    await client.expect(ok(1));

    client.socket.destroy();
    await client.untilClosed();
    await pause(20);

    asked.ack('alpha');
    asked.done();
    await using other = await Client.connect(rpc);
    expect(await other.members()).toHaveLength(2);
  });

  test("counts toward its connection's limit until it finishes", async () => {
    await using rpc = await startServer();
    await using client = await Client.connect(rpc);
    const first = await client.query('load');
    const { lastQuery } = rpc.host;
    await Promise.all(Array.from({ length: 255 }, () => client.query('load')));

    await expect(client.query('load')).rejects.toThrow('More than 256 concurrent queries');
    lastQuery?.done();
    for await (const update of first) throw new Error(`got ${update.type}`);
    await client.query('load');
  });

  test('drops responses if the client does not read them, but never the last record', async () => {
    const host = new FakeHost();
    host.list = [alpha];
    await using rpc = await startServer({}, host);
    const client = await (await rpc.connect()).shakeHands();
    const asked = await ask(client, host);
    await client.expect(ok(1));
    client.socket.pause();

    const payload = new Uint8Array(1024 * 1024);
    for (let count = 0; count < 100; count++) asked.response(`node-${count}`, payload);
    asked.done();
    await expect
      .poll(() => rpc.lines.at(-1), { timeout: 30_000 })
      .toMatch(/Dropping query records to ipc\.client: 127\.0\.0\.1:\d+ \(\d+ dropped\)$/);
    const dropped = Number(/\((\d+) dropped/.exec(rpc.lines.at(-1) ?? '')?.[1]);
    client.socket.resume();
    for (let count = 0; count < 100 - dropped; count++) {
      const start = `${ok(1)}83${text('From')}${text(`node-${count}`)}`;
      await client.expect(start);
      await client.read(8 + 5 + payload.length + 5 + 9);
    }
    await client.expect(ok(1), done);
  });
});

describe('a response', () => {
  const respond = (seq: number, id: string, payload = 'c0') =>
    `${request('respond', seq)}82${text('ID')}${id}${text('Payload')}${payload}`;

  async function listening(host = new FakeHost()) {
    const rpc = await startServer({}, host);
    const client = await (await rpc.connect()).shakeHands();
    client.send(request('stream', 1), `81${text('Type')}${text('query')}`);
    await client.expect(ok(1));
    return { rpc, client, host };
  }
  const told = (id: string) =>
    `${ok(1)}85${text('Event')}${text('query')}${text('ID')}${id}${text('LTime')}01${text('Name')}${text('load')}${text('Payload')}c0`;

  test('belongs to the query with this number on the same connection', async () => {
    const { rpc, client, host } = await listening();
    await using _ = rpc;
    const other = await (await rpc.connect()).shakeHands();
    host.emit(query({ query: 71 }));
    host.emit(query({ query: 72 }));
    await client.expect(told('01'), told('02'));

    client.send(
      respond(2, '02', 'c40178'),
      respond(3, '01'),
      respond(4, 'cf0000000000000001', 'c400'),
    );
    await client.expect(ok(2), ok(3), ok(4));
    const unknown = 'No pending queries matching ID';
    client.send(respond(5, '03'), respond(6, '00'), respond(7, 'cfffffffffffffffff'));
    await client.expect(answer(5, unknown), answer(6, unknown), answer(7, unknown));
    other.send(respond(8, '01'));
    await other.expect(answer(8, unknown));

    expect(host.asked).toEqual([
      ['respond', 72, new Uint8Array(Buffer.from('x'))],
      ['respond', 71, undefined],
      ['respond', 71, new Uint8Array(0)],
    ]);
  });

  test("is refused with Serf's message and prefix", async () => {
    const { rpc, client, host } = await listening();
    await using _ = rpc;
    host.respond = () => Promise.reject(new Error('response already sent'));
    host.emit(query());
    await client.expect(told('01'));

    client.send(respond(2, '01'));
    await client.expect(answer(2, 'failed to respond to key query: response already sent'));
    host.respond = () =>
      Promise.reject(new Error('failed to respond to key query: response is past the deadline'));
    client.send(respond(3, '01'));
    await client.expect(answer(3, 'failed to respond to key query: response is past the deadline'));
  });

  test('is refused after the deadline, even if the query was delivered too late', async () => {
    const { rpc, client, host } = await listening();
    await using _ = rpc;
    host.emit(query({ deadline: Date.now() - 1 }));
    host.emit(query({ deadline: Date.now() + 100 }));
    await client.expect(told('01'), told('02'));

    await pause(120);
    client.send(respond(2, '01'), respond(3, '02'));

    const unknown = 'No pending queries matching ID';
    await client.expect(answer(2, unknown), answer(3, unknown));
    expect(host.asked).toEqual([]);
  });

  test('can still be sent for the newest of many pending queries', async () => {
    const { rpc, client, host } = await listening();
    await using _ = rpc;
    // Send the queries in two batches, because more than 512 at once would be dropped.
    for (let count = 0; count < 5_000; count++) {
      host.emit(query({ query: count }));
      if (count % 400 === 399) await pause(5);
    }
    await expect
      .poll(
        async () => {
          client.send(respond(2, 'cd1388'));
          await client.read(1);
          return host.asked.length;
        },
        { timeout: 30_000 },
      )
      .toBeGreaterThan(0);

    expect(host.asked[0]).toEqual(['respond', 4_999, undefined]);
  });
});
