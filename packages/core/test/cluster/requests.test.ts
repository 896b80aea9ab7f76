import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline, Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { MessagePort } from 'node:worker_threads';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.js';
import { RequestError } from '../../src/cluster/cluster-error.js';
import { addressOf, shutDownAll, soon, start, startThree } from './nodes.js';

let a: Cluster;
let b: Cluster;
let c: Cluster;
beforeAll(async () => {
  [a, b, c] = await startThree((name) => ({ tags: { role: name === 'a' ? 'web' : 'cache' } }));
});
afterAll(shutDownAll);

/** Longer than the test timeout, so the test fails if a request only rejects by timing out. */
const longTimeout = { timeoutMs: 600_000 };
const never = () => new Promise(() => {});

describe('a request', () => {
  test("gets one member's response and is not emitted as an event", async () => {
    const seen = vi.fn();
    b.on('query', seen);
    b.onRequest('echo', (request) => ({ from: request.from, got: request.json() }));

    const response = await a.request('b', 'echo', { key: 'x'.repeat(58_000) }, longTimeout);

    expect(response.json()).toEqual({ from: 'a', got: { key: 'x'.repeat(58_000) } });
    expect(seen).not.toHaveBeenCalled();
  });

  test('sends an instance of a class as JSON', async () => {
    class Price {
      cents = 400;
    }
    b.onRequest('price', () => new Price());

    expect((await a.request('b', 'price', '', longTimeout)).json()).toEqual({ cents: 400 });
  });

  test('can target this node, and distinguishes an empty response from none', async () => {
    const values = new Map([['empty', '']]);
    a.onRequest('get', ({ text }) => values.get(text));

    expect((await a.request('a', 'get', 'empty', longTimeout)).payload).toHaveLength(0);
    expect((await b.request('a', 'get', 'missing', longTimeout)).payload).toBeUndefined();
  });

  test.each([
    ['UNKNOWN_MEMBER', 'nobody', 'any', 'there is no such member'],
    ['NO_RESPONDER', 'b', 'missing', 'the member has no responder for this request'],
    ['NO_RESPONDER', 'b', 'removed', 'the member has no responder for this request'],
    ['REMOTE_ERROR', 'b', 'throw', 'disk\\nfull'],
    ['REMOTE_ERROR', 'b', 'forward', "request 'missing' to 'c' failed"],
    ['REMOTE_ERROR', 'b', 'huge', 'its response was not sent: response exceeds limit'],
  ])('rejects promptly with %s: %s, %s', async (code, member, name, reason) => {
    const responders: Record<string, () => unknown> = {
      throw: () => Promise.reject(new Error('disk\nfull')),
      forward: () => b.request('c', 'missing', undefined, longTimeout),
      huge: () => new Uint8Array(2 ** 20 + 1),
    };
    if (name === 'removed') b.onRequest(name, never).offRequest(name);
    if (responders[name]) b.onRequest(name, responders[name]);

    const error = await a.request(member, name, undefined, longTimeout).catch((thrown) => thrown);

    expect(error).toBeInstanceOf(RequestError);
    expect(error).toMatchObject({ code, member });
    expect(error.message).toContain(`request '${name}' to '${member}' failed: ${reason}`);
  });

  test('reaches the responder in order, also with 1,000 made in one turn', async () => {
    const arrived: number[] = [];
    b.onRequest('note', ({ text }) => void arrived.push(Number.parseInt(text, 10)));
    const numbers = Array.from({ length: 1_000 }, (_, index) => index);

    await Promise.all(
      numbers.map((index) =>
        a.request('b', 'note', `${index}`.padEnd(index % 100 === 0 ? 50_000 : 0), longTimeout),
      ),
    );

    expect(arrived).toEqual(numbers);
  });

  test('can have a response of 1 MiB, in and out of a worker thread', async () => {
    const bytes = Buffer.alloc(2 ** 20, 'abc');
    for (const member of [a, b]) member.onRequest('large', () => bytes);

    const responses = await Promise.all([
      a.request('b', 'large'),
      b.request('a', 'large'),
      a.request('a', 'large'),
    ]);

    for (const { payload } of responses) expect(bytes.equals(payload as Uint8Array)).toBe(true);
  });

  test('reaches a member whose tags leave no room to say that it runs tserf', async () => {
    const tags = { full: 'x'.repeat(502) };
    const full = await start('full', { thread: false, tags, join: [addressOf(a)] });
    full.onRequest('name', () => 'full');
    await vi.waitFor(() => expect(a.member('full')).toBeDefined(), soon);

    expect((await a.request('full', 'name', '', longTimeout)).text).toBe('full');
    await full.close();
  });

  test('shares its connections with the next ones, also across a key rotation', async () => {
    const [oldKey, newKey] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'));
    const options = { thread: false, encryptionKey: oldKey as string };
    const asker = await start('asker', options);
    const counter = await start('counter', { ...options, join: [addressOf(asker)] });
    await vi.waitFor(() => expect(asker.member('counter')).toBeDefined(), soon);
    let calls = 0;
    counter.onRequest('count', () => ++calls);
    const count = async () => (await asker.request('counter', 'count', '', longTimeout)).json();

    for (let call = 1; call < 100; call += 1) expect(await count()).toBe(call);
    await asker.installKey(newKey as string);
    await asker.useKey(newKey as string);
    await asker.removeKey(oldKey as string);

    expect(await count()).toBe(100);
    for (const member of [asker, counter]) {
      const dials = (await member.metrics()).find(({ name }) => name === 'memberlist.tcp.connect');
      expect(dials).toMatchObject({ count: expect.toSatisfy((count) => count < 50) });
    }
  });

  test('reaches a member that has just restarted', async () => {
    const options = { thread: false, crashWatch: false, swim: { probeIntervalMs: 600_000 } };
    const asker = await start('asker', options);
    const first = await start('restarted', { ...options, join: [addressOf(asker)] });
    await vi.waitFor(() => expect(asker.member('restarted')).toBeDefined(), soon);
    first.onRequest('run', () => 'first');
    await asker.request('restarted', 'run', '', longTimeout);

    await first.shutdown();
    const again = { ...options, bind: addressOf(first), join: [addressOf(asker)] };
    (await start('restarted', again)).onRequest('run', () => 'second');

    expect((await asker.request('restarted', 'run', '', longTimeout)).text).toBe('second');
  });

  test('is refused if it is too large', async () => {
    const request = a.request('b', 'echo', new Uint8Array(60_000), longTimeout);

    await expect(request).rejects.toMatchObject({ code: 'REFUSED', member: 'b' });
  });

  test('cannot have a stream as its payload', async () => {
    await expect(a.request('b', 'echo', Readable.from('x'))).rejects.toMatchObject({
      code: 'BAD_OPTION',
    });
  });

  test('times out, or is aborted by its signal', async () => {
    b.onRequest('hang', never);
    const signal = AbortSignal.timeout(20);

    await expect(a.request('b', 'hang', '', { timeoutMs: 20 })).rejects.toMatchObject({
      code: 'TIMEOUT',
    });
    await expect(a.request('b', 'hang', '', { ...longTimeout, signal })).rejects.toMatchObject({
      name: 'TimeoutError',
    });
  });

  test.for([
    [10_000, 10, 10],
    [1_000, 59_000, 59_000],
    [100, 10, 2 ** 20],
  ] as const)('succeeds among %i at once, of %i bytes with responses of %i', async (sizes) => {
    const [count, requestBytes, responseBytes] = sizes;
    const name = `many ${count}`;
    a.onRequest(name, () => sleep(1, new Uint8Array(responseBytes)));
    const send = async () =>
      (await b.request('a', name, new Uint8Array(requestBytes), longTimeout)).payload?.length;

    const lengths = await Promise.all(Array.from({ length: count }, send));

    expect(new Set(lengths)).toEqual(new Set([responseBytes]));
  });

  test("aborts its responder's signal when the caller aborts", async () => {
    const controller = new AbortController();
    const aborted = Promise.withResolvers();
    a.onRequest('cancel me', ({ signal }) => {
      controller.abort();
      return once(signal, 'abort').then(aborted.resolve);
    });

    const request = b.request('a', 'cancel me', '', { ...longTimeout, signal: controller.signal });

    await expect(request).rejects.toMatchObject({ name: 'AbortError' });
    await aborted.promise;
  });

  test('can be answered with a stream, in and out of a worker thread', async () => {
    const chunks = Array.from({ length: 300 }, (_, index) => Buffer.alloc(index * 300, index));
    for (const member of [a, b]) member.onRequest('file', () => Readable.from(chunks));

    for (const [from, to] of [
      [a, 'b'],
      [b, 'a'],
      [a, 'a'],
    ] as const) {
      const items = await Array.fromAsync(from.requestStream(to, 'file', '', longTimeout));
      const received = items.map(({ payload }) => payload as Uint8Array);
      expect(Buffer.concat(received).equals(Buffer.concat(chunks))).toBe(true);
      expect(items).toHaveLength(chunks.length);
    }
  });

  test('reaches the engine although the caller blocks its thread next', async () => {
    // Calls that follow others within 10 ms wait for the end of their turn.
    await sleep(50);
    const post = vi.spyOn(MessagePort.prototype, 'postMessage');
    onTestFinished(() => post.mockRestore());

    const response = a.request('b', 'missing');

    expect(post.mock.calls[0]?.[0]).toContainEqual(expect.objectContaining({ type: 'batch' }));
    await expect(response).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  });

  test('rejects as soon as a member that crashed refuses the connection', async () => {
    // Probes are disabled, so only the connection can reveal the crash.
    const asker = await start('asker', { thread: false, swim: { probeIntervalMs: 600_000 } });
    const victim = await start('victim', {
      thread: false,
      crashWatch: false,
      join: [addressOf(asker)],
    });
    await vi.waitFor(() => expect(asker.member('victim')).toBeDefined(), soon);
    await victim.shutdown();

    await expect(asker.request('victim', 'get', '', longTimeout)).rejects.toMatchObject({
      code: 'UNREACHABLE',
      message: expect.stringContaining('refused'),
      mayHaveRun: false,
    });
  });

  test('works from and to a member that receives no UDP', async () => {
    // The member advertises the port of a proxy that forwards TCP but not UDP.
    const forwarder = createServer((socket) => {
      pipeline(socket, connect(deaf.bind.port, '127.0.0.1'), socket, () => {});
    });
    await once(forwarder.listen(0, '127.0.0.1').unref(), 'listening');
    const advertise = `127.0.0.1:${(forwarder.address() as AddressInfo).port}`;
    const options = { thread: false, swim: { probeIntervalMs: 600_000 } };
    // The advertised port is only honored if `bind` has a fixed port, so start a temporary node to
    // find a free port.
    const deaf = await vi.waitFor(async () => {
      const scout = await start('scout', options);
      await scout.shutdown();
      return start('deaf', { ...options, bind: addressOf(scout), advertise });
    }, soon);
    expect(addressOf(deaf)).toBe(advertise);
    const other = await start('other', { ...options, join: [advertise] });
    await vi.waitFor(() => expect(deaf.member('other')).toBeDefined(), soon);
    for (const member of [deaf, other]) member.onRequest('name', () => member.name);

    expect((await deaf.request('other', 'name', '', longTimeout)).text).toBe('other');
    expect((await other.request('deaf', 'name', '', longTimeout)).text).toBe('deaf');
    forwarder.close();
  });

  test('is answered by a member that closes meanwhile', async () => {
    const closer = await start('closer', { join: [addressOf(a)] });
    const responder = vi.fn(async () => {
      await vi.waitFor(() => expect(a.member('closer')?.status).toBe('left'), soon);
      await closer.leave();
      return 'late';
    });
    closer.onRequest('slow', responder);
    await vi.waitFor(() => expect(a.member('closer')).toBeDefined(), soon);
    const pending = a.request('closer', 'slow', '', longTimeout);
    await vi.waitFor(() => expect(responder).toHaveBeenCalled(), soon);

    const [response] = await Promise.all([pending, closer.close()]);

    expect(response.text).toBe('late');
  });

  test('is answered although the engine has already heard that the member is leaving', async () => {
    const slowLeave = { serf: { leavePropagateDelayMs: 5_000 }, join: [addressOf(a)] };
    const leaver = await start('early leaver', slowLeave);
    leaver.onRequest('name', () => leaver.name);
    await vi.waitFor(() => expect(a.member(leaver.name)).toBeDefined(), soon);

    void leaver.leave().catch(() => undefined);
    // Both engines have their own threads, and go on while this one is blocked.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);

    expect((await a.request(leaver.name, 'name', '', longTimeout)).text).toBe(leaver.name);
  });

  test('gets its response although its own node closes meanwhile', async () => {
    const caller = await start('closing caller', { join: [addressOf(b)] });
    b.onRequest('after leave', async () => {
      await caller.leave();
      await new Promise((resolve) => setTimeout(resolve, 300));
      return 'late';
    });

    const pending = caller.request('b', 'after leave', '', longTimeout);
    const [response] = await Promise.all([pending, caller.close()]);

    expect(response.text).toBe('late');
  });

  test('rejects when its own node shuts down', async () => {
    const caller = await start('stopped caller', { thread: false, join: [addressOf(b)] });
    b.onRequest('never', never);
    const pending = caller.request('b', 'never', '', longTimeout).catch((error) => error);

    await caller.shutdown();

    expect(await pending).toMatchObject({ code: 'SHUT_DOWN' });
    await expect(caller.request('b', 'never')).rejects.toMatchObject({ code: 'SHUT_DOWN' });
  });

  test('rejects if the member leaves before responding, as do later requests', async () => {
    const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
    const leaver = await start('leaver', { thread: false, logger, join: [addressOf(a)] });
    const responder = vi.fn(never);
    leaver.onRequest('hang', responder);
    await vi.waitFor(() => expect(a.member('leaver')).toBeDefined(), soon);
    const pending = a.request('leaver', 'hang', '', longTimeout).catch((error) => error);
    await vi.waitFor(() => expect(responder).toHaveBeenCalled(), soon);

    await leaver.close();

    expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining('Abandoning the requests'));
    expect(await pending).toMatchObject({
      code: 'UNREACHABLE',
      mayHaveRun: true,
    });
    await expect(a.request('leaver', 'hang')).rejects.toThrow("the member's status is 'left'");
  });
});

describe('a targeted event', () => {
  test('reaches only the members that the patterns select, and names its sender', async () => {
    const received: string[] = [];
    for (const member of [a, b, c])
      member.on('user', ({ name, text, from }) =>
        received.push(`${member.name} ${name} ${text} ${from}`),
      );

    await a.event('flush', { key: 1 }, { to: { role: 'cache|db' } });
    await a.event('stop', 'now', { to: { name: 'c' } });

    await vi.waitFor(() => expect(received).toHaveLength(3), soon);
    expect(received.sort()).toEqual(['b flush {"key":1} a', 'c flush {"key":1} a', 'c stop now a']);
  });

  test.each([
    ['UNKNOWN_MEMBER', { to: { role: 'cach' } }],
    ['BAD_OPTION', { to: { role: '(' } }],
    ['BAD_OPTION', { to: { role: 'cache' }, coalesce: true }],
    ['BAD_OPTION', { too: { role: 'cache' } }],
  ])('is not sent: %s for %j', async (code, options) => {
    await expect(a.event('flush', '', options as never)).rejects.toMatchObject({ code });
  });
});

test('members agree on owners, and are notified when keys move', async () => {
  const tags = { role: 'cache' };
  const owner = a.ownerOf('user:42', { tags })?.name === 'b' ? b : c;
  const [, successor] = a.ownersOf('user:42', { tags, replicas: 2 });
  expect([b, c].map((each) => each.ownerOf('user:42', { tags }))).toEqual([
    owner.local,
    owner.local,
  ]);
  const moves: unknown[] = [];
  a.watchOwners({ tags }, (...both) =>
    moves.push(both.map((each) => each.ownerOf('user:42')?.name)),
  );

  await Promise.all([once(a, 'member-update'), owner.updateTags({ delete: ['role'] })]);

  await vi.waitFor(() =>
    expect(moves).toEqual([
      [owner.name, undefined],
      [successor?.name, owner.name],
    ]),
  );
});
