import { connect } from 'node:net';
import { Client } from '@tserf/client';
import { encodeMessage } from '@tserf/client/protocol';
import { expect, test } from 'vitest';
import { RpcListener } from '../../src/rpc/rpc-listener.js';
import { RpcServer } from '../../src/rpc/rpc-server.js';
import { FakeHost, handshake, ok, RawClient, startServer } from './fake-host.js';

async function listen(address: string) {
  const listener = new RpcListener(address);
  await listener.ready;
  return Object.assign(listener, { [Symbol.asyncDispose]: () => listener.close() });
}

test.each([
  ['127.0.0.1', 'listen tcp: address 127.0.0.1: missing port in address'],
  ['127.0.0.1:nosuch', 'listen tcp: lookup tcp/nosuch: unknown port'],
  ['127.0.0.1:99999', 'listen tcp: address 99999: invalid port'],
  ['192.0.2.77:0', 'listen tcp 192.0.2.77:0: bind: cannot assign requested address'],
  ['no.such.invalid:0', 'listen tcp: lookup no.such.invalid: no such host'],
])("%s cannot be used, and the error has Go's wording", async (address, message) => {
  await expect(listen(address)).rejects.toThrow(message);
});

test('the error names an address that is in use', async () => {
  await using rpc = await startServer();

  await expect(listen(rpc.address)).rejects.toThrow(
    `listen tcp ${rpc.address}: bind: address already in use`,
  );
});

test('a host name is resolved, and an empty host means every address', async () => {
  await using byName = await listen('localhost:0');
  expect(byName.address.host).toBe('127.0.0.1');

  await using everywhere = await listen(':0');
  new RpcServer(everywhere, new FakeHost().agent);
  await using client = await Client.connect({ address: `127.0.0.1:${everywhere.address.port}` });
  expect(await client.members()).toHaveLength(2);
});

test('an IPv4 client of a listener for both IP families is logged with its IPv4 address', async () => {
  await using listener = await listen(':0');
  const host = new FakeHost();
  new RpcServer(listener, host.agent);
  await using _ = await Client.connect({ address: `127.0.0.1:${listener.address.port}` });

  expect(host.lines[0]).toMatch(/agent\.ipc: Accepted client: 127\.0\.0\.1:\d+$/);
});

test('a client that connects before the agent is ready gets its response later', async () => {
  const listener = await listen('127.0.0.1:0');
  const client = await RawClient.connect(listener.address.port);
  client.send(handshake);
  const gone = await RawClient.connect(listener.address.port);
  gone.socket.resetAndDestroy();
  await new Promise((resolve) => setTimeout(resolve, 50));

  const server = new RpcServer(listener, new FakeHost().agent);

  await client.expect(ok(0));
  await server.stop();
});

test('a waiting client is disconnected if startup fails', async () => {
  const listener = await listen('127.0.0.1:0');
  const client = await RawClient.connect(listener.address.port);
  client.send(handshake);

  await Promise.all([listener.close(), listener.close()]);

  expect(await client.untilClosed()).toBe('');
});

test('clients above the limit are refused, with one log line', async () => {
  await using rpc = await startServer({ maxConnections: 2 });
  await using first = await Client.connect(rpc);
  const second = await Client.connect(rpc);

  for (let attempt = 0; attempt < 3; attempt++) {
    await expect(Client.connect(rpc)).rejects.toThrow('client closed');
  }
  expect(rpc.lines.filter((line) => line.includes('Failed to accept'))).toEqual([
    '[WARN] agent.ipc: Failed to accept client: the limit of 2 clients has been reached',
  ]);

  await second.close();
  await first.members();
  await using _ = await Client.connect(rpc);
});

test('idle connections lock nobody out, and are eventually closed', async () => {
  await using rpc = await startServer({ authTimeoutMs: 500 });
  const idle: RawClient[] = [];
  // The kernel drops some connections if more than 511 are waiting to be accepted.
  while (idle.length < 1_100)
    idle.push(...(await Promise.all(Array.from({ length: 100 }, () => rpc.connect()))));

  await using client = await Client.connect(rpc);

  expect(await client.members()).toHaveLength(2);
  await Promise.all(idle.map((connection) => connection.untilClosed()));
  expect(await client.members()).toHaveLength(2);
});

test.each([
  ['one large request', 'x'.repeat(5_000), 'object larger than 4096 bytes'],
  ['many small ones', 'x', 'more than 4096 bytes without authentication'],
])(
  'a client that sends more than 4 KiB before it authenticates is disconnected: %s',
  async (_what, key, reason) => {
    await using rpc = await startServer({ authKey: 'right' });
    const client = await (await rpc.connect()).shakeHands();
    const attempt = encodeMessage({ Command: 'auth', Seq: 1 }, { AuthKey: key });

    for (let sent = 0; sent < 5_000; sent += attempt.length) client.socket.write(attempt);

    await client.untilClosed();
    expect(rpc.lines.at(-1)).toContain(reason);
  },
);

test('stopping closes every connection and the port, and is idempotent', async () => {
  const rpc = await startServer();
  const client = await Client.connect(rpc);
  const idle = connect(rpc.port, '127.0.0.1');
  await new Promise((resolve) => idle.once('connect', resolve));

  await Promise.all([rpc.server.stop(), rpc.server.stop()]);

  await expect(client.members()).rejects.toThrow('client closed');
  await using again = await listen(rpc.address);
  expect(again.address.port).toBe(rpc.port);
  idle.destroy();
});

test('a client that reads nothing does not delay shutdown', async () => {
  const host = new FakeHost();
  host.list = Array.from({ length: 200 }, () => host.list).flat();
  const rpc = await startServer({}, host);
  const socket = connect(rpc.port, '127.0.0.1').on('error', () => {});
  socket.pause();
  const handshake = '82a7436f6d6d616e64a968616e647368616b65a35365710081a756657273696f6e01';
  const members = '82a7436f6d6d616e64a76d656d62657273a353657101';
  socket.write(Buffer.from(handshake + members.repeat(1_000), 'hex'));
  await expect.poll(() => rpc.lines.length).toBe(1);

  await rpc.server.stop();

  socket.destroy();
});
