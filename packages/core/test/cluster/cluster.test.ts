import { createSocket } from 'node:dgram';
import { connect, createServer } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import { Cluster } from '../../src/cluster/cluster.js';
import { addressOf, shutDownAll, soon, start, startThree, statuses } from './nodes.js';

afterEach(shutDownAll);

const hasIpv6 = await new Promise<boolean>((resolve) => {
  const server = createServer();
  server.once('error', () => resolve(false));
  server.listen(0, '::1', () => server.close(() => resolve(true)));
});

test('two nodes with threads find each other, change tags, leave and shut down', async () => {
  const a = await start('a', { tags: { role: 'web' } });
  const received: string[] = [];
  a.on('event', (event) => {
    if ('members' in event) received.push(`${event.type} ${event.members[0]?.name}`);
  });
  const b = await start('b', { join: [addressOf(a)] });

  expect(b.member('a')?.tags).toEqual({ role: 'web' });
  await vi.waitFor(() => expect(statuses(a)).toEqual({ a: 'alive', b: 'alive' }), soon);
  await b.updateTags({ set: { zone: 'x' } });
  await vi.waitFor(() => expect(a.member('b')?.tags).toEqual({ zone: 'x' }), soon);
  expect(await a.stats()).toMatchObject({ members: '2', encrypted: 'false', failed: '0' });
  await vi.waitFor(async () => expect(await a.rtt('b')).toBeGreaterThan(0), soon);
  expect(await a.coordinate('b')).toMatchObject({ vec: expect.any(Array) });
  expect(await a.coordinate()).toEqual(await a.coordinate('a'));
  expect(await a.rtt('a', 'nobody')).toBeUndefined();
  await b.leave();
  await vi.waitFor(() => expect(statuses(a)).toEqual({ a: 'alive', b: 'left' }), soon);
  await b.shutdown();

  await b.closed;
  expect(received).toEqual(
    expect.arrayContaining(['member-join b', 'member-update b', 'member-leave b']),
  );
  await expect(b.join([addressOf(a)])).rejects.toMatchObject({ code: 'SHUT_DOWN' });
});

test('encrypted nodes join with and without compression; a node without the key cannot join', async () => {
  const encryptionKey = Buffer.alloc(32, 7).toString('base64');
  const a = await start('a', { encryptionKey, thread: false });
  const b = await start('b', { encryptionKey, thread: false, compression: false });
  const stranger = await start('c', { thread: false });

  expect(await b.join([addressOf(a)])).toBe(1);
  await expect(stranger.join([addressOf(a)])).rejects.toThrow(
    /failed to join .*: remote state is encrypted and encryption is not configured/,
  );
  await vi.waitFor(() => expect(statuses(a)).toEqual({ a: 'alive', b: 'alive' }), soon);

  expect(statuses(stranger)).toEqual({ c: 'alive' });
  expect((await a.stats())['encrypted']).toBe('true');
});

test('a node with a different label is rejected and gets no response', async () => {
  const a = await start('a', { label: 'blue', thread: false });
  const b = await start('b', { label: 'blue', thread: false });
  const c = await start('c', { label: 'green', thread: false });

  expect(await b.join([addressOf(a)])).toBe(1);
  await expect(c.join([addressOf(a)])).rejects.toThrow(/failed to join .*: EOF/);

  expect(statuses(c)).toEqual({ c: 'alive' });
});

test('a node bound to loopback does not join remote nodes', async () => {
  const a = await start('a', { thread: false });

  await expect(a.join(['192.0.2.1'])).rejects.toThrow(
    /failed to join 192\.0\.2\.1:\d+: other machines cannot reach this node at 127/,
  );
});

test('a node that has left cannot join', async () => {
  const a = await start('a', { thread: false, serf: { leavePropagateDelayMs: 1 } });

  await a.leave();

  await expect(a.join([addressOf(a)])).rejects.toMatchObject({
    code: 'REFUSED',
    message: "Serf can't Join after Leave or Shutdown",
  });
});

test.skipIf(!hasIpv6)('two nodes form a cluster over IPv6', async () => {
  const a = await start('a', { bind: '[::1]:0', thread: false });
  const b = await start('b', { bind: '[::1]:0', thread: false });

  expect(await b.join([`[::1]:${a.bind.port}`])).toBe(1);
  await vi.waitFor(() => expect(statuses(a)).toEqual({ a: 'alive', b: 'alive' }), soon);

  expect(a.member('b')?.address).toBe('::1');
});

test('a node bound to all interfaces is reachable over IPv4 and IPv6', async () => {
  const options = { thread: false, trustedNetwork: true };
  const a = await start('a', { ...options, bind: '0.0.0.0:0', advertise: '127.0.0.1' });
  const b = await start('b', options);

  expect(await b.join([`127.0.0.1:${a.bind.port}`])).toBe(1);
  if (hasIpv6) expect(await b.join([`[::1]:${a.bind.port}`])).toBe(1);

  await vi.waitFor(() => expect(statuses(a)).toEqual({ a: 'alive', b: 'alive' }), soon);
});

test.each([true, false])(
  'a late startup failure releases the port (thread: %j)',
  async (thread) => {
    const port = await freePort();

    const stop = new AbortController();

    await expect(
      Cluster.start({
        node: 'a',
        bind: `127.0.0.1:${port}`,
        thread,
        join: ['127.0.0.1:1'],
        signal: stop.signal,
        // The first event shows that the ports are bound.
        onEvent: () => stop.abort(new Error('stopped')),
      }),
    ).rejects.toThrow('stopped');
    await expect(
      Cluster.start({ node: 'a', bind: `127.0.0.1:${port}`, thread, protocol: 1 }),
    ).rejects.toMatchObject({
      code: 'BAD_OPTION',
      message: "Protocol version '1' too low. Must be in range: [2, 5]",
    });

    await expect(isFree(port)).resolves.toBe(true);
  },
);

test('a shutdown releases the port immediately, even with open streams', async () => {
  const a = await start('a', { thread: false });
  const { port } = a.bind;
  const stream = connect(port, '127.0.0.1');
  stream.on('error', () => undefined);
  await new Promise((resolve) => stream.once('connect', resolve));

  await a.shutdown();

  await expect(isFree(port)).resolves.toBe(true);
  stream.destroy();
});

test('invalid packets and streams are counted and change nothing', async () => {
  const events: string[] = [];
  const a = await start('a', { onEvent: ({ type }) => events.push(type) });

  await sendGarbage(a.bind.port, { datagrams: 5_000, streams: 50 });

  const stats = await a.stats();
  expect(statuses(a)).toEqual({ a: 'alive' });
  expect(events).toEqual(['member-join']);
  expect(stats['health_score']).toBe('0');
  expect(Number(stats['refused_packet_UNKNOWN_TYPE'])).toBeGreaterThan(100);
  expect(Number(stats['refused_stream_BAD_BODY'])).toBeGreaterThan(0);
});

async function sendGarbage(port: number, counts: { datagrams: number; streams: number }) {
  let seed = 1;
  const byte = (): number => {
    seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
    return seed >>> 24;
  };
  const garbage = (length: number, first: number) =>
    Uint8Array.from({ length }, (_, index) => (index === 0 ? first : byte()));

  const socket = createSocket('udp4');
  for (let sent = 0; sent < counts.datagrams; sent += 1) {
    const packet = garbage(1 + byte(), sent % 16);
    await new Promise((resolve) => socket.send(packet, port, '127.0.0.1', resolve));
  }
  socket.close();
  const streams = Array.from({ length: counts.streams }, (_, index) => {
    const stream = connect(port, '127.0.0.1');
    stream.on('error', () => undefined);
    stream.end(garbage(200, [0, 6, 8, 9, 10, 255][index % 6] ?? 0));
    stream.resume();
    return new Promise((resolve) => stream.once('close', resolve));
  });
  await Promise.all(streams);
}

/** Whether a port is free on both TCP and UDP. */
async function isFree(port: number): Promise<boolean> {
  const tcp = await new Promise<boolean>((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
  const udp = await new Promise<boolean>((resolve) => {
    const socket = createSocket('udp4');
    socket.once('error', () => resolve(false));
    socket.bind(port, '127.0.0.1', () => socket.close(() => resolve(true)));
  });
  return tcp && udp;
}

test('a second node with the same name is shut down; the first one stays', async () => {
  const [a, b, c] = await startThree();
  const rival = await start('a', { thread: false });
  await rival.join([addressOf(b)]);

  await expect(rival.closed).rejects.toMatchObject({
    code: 'NAME_CONFLICT',
    message: "another member is also named 'a' and won the cluster's vote",
  });
  await expect(rival.event('x')).rejects.toMatchObject({ code: 'NAME_CONFLICT' });
  await a.event('still there');
  for (const member of [b, c]) {
    await vi.waitFor(
      () => expect(member.member('a')).toMatchObject({ status: 'alive', port: a.bind.port }),
      soon,
    );
  }
});

test('a node starts alone if nobody responds, and joins once somebody does', async () => {
  const bind = `127.0.0.1:${await freePort()}`;
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());

  const b = await start('b', { join: [bind], serf: { healIntervalMs: 100 } });

  expect(statuses(b)).toEqual({ b: 'alive' });
  const warning = expect.stringContaining(`No other member was joined: failed to join ${bind}`);
  expect(warn).toHaveBeenCalledWith(warning, 'ClusterWarning');
  await start('a', { bind });
  await vi.waitFor(() => expect(statuses(b)).toEqual({ a: 'alive', b: 'alive' }), soon);
});

test('a node that starts offline joins when it goes online', async () => {
  const a = await start('a');

  const b = await start('b', { join: [addressOf(a)], startOffline: true });
  expect(statuses(a)).toEqual({ a: 'alive' });
  await b.goOnline();

  expect(statuses(b)).toEqual({ a: 'alive', b: 'alive' });
});

test.each([false, true])('a wrong key is a warning (own address listed: %s)', async (isListed) => {
  const keyOf = (byte: number) => Buffer.alloc(32, byte).toString('base64');
  const a = await start('a', { encryptionKey: keyOf(1) });
  const bind = `127.0.0.1:${await freePort()}`;
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  const addresses = isListed ? [addressOf(a), bind] : [addressOf(a)];

  await start('b', { bind, join: addresses, encryptionKey: keyOf(2), logger });

  const warning = expect.stringMatching(/No other member was joined: .*decrypt/);
  await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledWith(warning), soon);
});
