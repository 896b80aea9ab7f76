// @module-tag ci
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Cluster } from '@tserf/core';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { createAdapter, tags } from '../../examples/chat/adapter.ts';
import { eventually } from '../harness/eventually.ts';

interface ChatServer {
  readonly node: Cluster;
  readonly io: Server;
  readonly url: string;
}

const nodes: Cluster[] = [];
const servers: ChatServer[] = [];
const warnings: string[] = [];
let first: ChatServer;
let second: ChatServer;
let third: ChatServer;
/** A member without the chat's tag. A message to it would fail, and cause a warning. */
let outsider: Cluster;

beforeAll(async () => {
  first = await startServer('chat-1');
  second = await startServer('chat-2');
  third = await startServer('chat-3');
  outsider = await startNode('outsider', {});
  await outsider.goOnline();
  await expectAlive(4);
});
beforeEach(() => {
  warnings.length = 0;
});
afterAll(async () => {
  await Promise.all(servers.map(({ io }) => io.close()));
  await Promise.all(nodes.map((node) => node.shutdown()));
});

test('a burst of more than 1,024 messages arrives everywhere in order', async () => {
  const users = await connectToEach();
  const burst = Array.from({ length: 3_000 }, (_, index) => index);

  for (const number of burst) first.io.emit('news', number);

  await expectReceived(users, [burst, burst, burst]);
  expect(warnings).toEqual([]);
});

test('different kinds of calls keep their order, on the sending server too', async () => {
  const users = await connectToEach();

  first.io.socketsJoin('room');
  first.io.to('room').emit('news', 'plain');
  const acknowledged = first.io.to('room').timeout(20_000).emitWithAck('news', 'acknowledged');
  first.io.socketsLeave('room');
  first.io.to('room').emit('news', 'for nobody');
  first.io.emit('news', 'last');

  expect((await acknowledged).sort()).toEqual(['chat-1', 'chat-2', 'chat-3']);
  first.io.emit('news', 'goodbye');
  first.io.disconnectSockets();
  const expected = ['plain', 'acknowledged', 'last', 'goodbye'];
  await expectReceived(users, [expected, expected, expected]);
  await soon(() => expect(users.filter(({ socket }) => socket.connected)).toEqual([]));
});

test('a message stays within its namespace, room or server', async () => {
  const users = [
    await connectTo(second),
    await connectTo(second),
    await connectTo(third, '/admin'),
  ];

  first.io.local.emit('news', 'local');
  first.io.to(users[0]?.socket.id ?? '').emit('news', 'room');
  first.io.emit('news', 'main');
  first.io.of('/admin').emit('news', 'admin');

  await expectReceived(users, [['room', 'main'], ['main'], ['admin']]);
});

test('binary data and messages over 59 kB look the same on all servers', async () => {
  const users = await connectToEach();
  const text = 'bé'.repeat(70_000);
  const file = Buffer.from(text);

  first.io.emit('news', { text, file, view: Uint8Array.of(1, 2, 3).subarray(1) });
  first.io.emit('news', new Date(0));

  const expected = [{ text, file, view: Buffer.of(2, 3) }, new Date(0).toJSON()];
  await expectReceived(users, [expected, expected, expected]);
});

test('fetchSockets and serverSideEmit get answers that only the asking server receives', async () => {
  await soon(async () => expect(await first.io.fetchSockets()).toEqual([]));
  await connectToEach();
  const requests = vi.spyOn(second.node, 'request');
  onTestFinished(() => requests.mockRestore());

  const sockets = await first.io.fetchSockets();
  const names = await first.io.serverSideEmitWithAck('name');

  expect(sockets.map(({ data }) => data.server).sort()).toEqual(['chat-1', 'chat-2', 'chat-3']);
  expect(names.sort()).toEqual(['chat-2', 'chat-3']);
  expect(requests.mock.calls.map(([member]) => member)).toEqual(['chat-1', 'chat-1']);
});

test('a message that is too large or cannot be encoded is logged, and the next one arrives', async () => {
  const users = [await connectTo(second)];

  first.io.emit('news', 'x'.repeat(8_000_000));
  first.io.serverSideEmit('number', 1n);
  first.io.emit('news', 'next');

  await expectReceived(users, [['next']]);
  expect(warnings.sort()).toEqual([
    expect.stringMatching(/^chat-1: dropped a message of \d+ bytes to chat-2/),
    expect.stringMatching(/^chat-1: dropped a message of \d+ bytes to chat-3/),
    expect.stringMatching(/^chat-1: dropped a message that can't be encoded/),
  ]);
});

test.each([
  ['too short', Buffer.of(1)],
  ['too long', part('{}', { length: 2 ** 31 })],
  ['a part is missing', part('{}', { offset: 58_000 })],
  ['SyntaxError', part('{')],
  ['not a Socket.IO message', part('null')],
  ['namespace does not exist', part('{"type":3,"nsp":"s/other"}')],
  ['TypeError', part('{"type":7,"nsp":"s/"}')],
])('malformed bytes are refused and logged: %s', async (reason, bytes) => {
  const request = outsider.request('chat-1', 'socket.io', bytes);

  await expect(request).rejects.toMatchObject({ code: 'REMOTE_ERROR' });
  expect(warnings).toEqual([expect.stringMatching(`^chat-1: .* from outsider: .*${reason}`)]);
});

test('a stuck server delays nobody, and its death fails a fetchSockets and is logged', async () => {
  const users = await connectToEach();
  const stuck = await startNode('stuck', tags);
  stuck.onRequest('socket.io', () => new Promise<undefined>(() => {}));
  await stuck.goOnline();
  await expectAlive(5);
  const burst = Array.from({ length: 1_500 }, (_, index) => index);

  for (const number of burst) first.io.emit('news', number);
  await expectReceived(users, [burst, burst, burst]);

  const fetching = expect(first.io.timeout(500).fetchSockets()).rejects.toThrow('timeout');
  await stuck.shutdown();
  await fetching;
  // There is one warning for each message, and one for the fetchSockets.
  await soon(() => expect(warnings).toHaveLength(burst.length + 1));
  expect(warnings.filter((line) => !line.startsWith('chat-1: stuck may have missed'))).toEqual([]);
  await soon(async () => expect(await first.io.timeout(500).fetchSockets()).toHaveLength(3));
});

async function startNode(name: string, nodeTags: Record<string, string>) {
  const join = nodes.map(({ bind }) => `127.0.0.1:${bind.port}`);
  const options = { node: name, bind: '127.0.0.1:0', tags: nodeTags, join, startOffline: true };
  const node = await Cluster.start(options);
  nodes.push(node);
  return node;
}

async function startServer(name: string) {
  const node = await startNode(name, tags);
  const http = createServer();
  const adapter = createAdapter(node, (line) => warnings.push(`${name}: ${line}`));
  const io = new Server(http, { adapter });
  io.of('/admin');
  io.on('name', (respond) => respond(name));
  io.on('connection', (socket) => Object.assign(socket.data, { server: name }));
  await once(http.listen(0, '127.0.0.1'), 'listening');
  await node.goOnline();
  const server = { node, io, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` };
  servers.push(server);
  return server;
}

async function connectTo({ node, url }: ChatServer, namespace = '/') {
  const socket = connect(url + namespace, { transports: ['websocket'], forceNew: true });
  onTestFinished(() => void socket.disconnect());
  const received: unknown[] = [];
  socket.on('news', (value, acknowledge) => {
    received.push(value);
    acknowledge?.(node.name);
  });
  await new Promise<void>((resolve) => socket.once('connect', resolve));
  return { socket, received };
}

function connectToEach() {
  return Promise.all(servers.map((server) => connectTo(server)));
}

async function expectReceived(users: readonly { received: unknown[] }[], expected: unknown[][]) {
  const lists = users.map(({ received }) => received);
  const lengthsOf = (all: unknown[][]) => all.map(({ length }) => length);
  await soon(() => expect(lengthsOf(lists)).toEqual(lengthsOf(expected)));
  expect(lists).toEqual(expected);
}

function expectAlive(count: number) {
  return soon(() => {
    for (const { members } of nodes)
      expect(members.filter(({ status }) => status === 'alive')).toHaveLength(count);
  });
}

function soon(check: () => unknown) {
  return eventually(check, { withinMs: 30_000, everyMs: 20 });
}

/** Builds a request in the format of examples/chat/channel.ts. */
function part(text: string, { length = text.length, offset = 0 } = {}): Buffer {
  const header = Buffer.alloc(12);
  header.writeUInt32BE(length, 4);
  header.writeUInt32BE(offset, 8);
  return Buffer.concat([header, Buffer.from(text)]);
}
