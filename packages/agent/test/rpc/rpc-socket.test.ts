import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { isPrivateDir } from '@tserf/client/protocol';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { RpcListener } from '../../src/rpc/rpc-listener.js';
import { RpcServer } from '../../src/rpc/rpc-server.js';
import { RpcSocket } from '../../src/rpc/rpc-socket.js';
import { eventually } from '../running.js';
import { FakeHost, startServer } from './fake-host.js';

let dir: string;
let path: string;
beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'tserf-socket-'));
  path = join(dir, 'rpc.sock');
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

const open = (at = path) => RpcSocket.open(at, (socket) => socket.destroy());

test('the socket is accessible to the user and group, needs no token, and is removed on shutdown', async () => {
  const host = new FakeHost();
  host.config.rpcSocket = path;
  const { server } = await startServer({ authKey: 'secret' }, host);
  await using client = await Client.connect({ address: path });

  await client.listKeys();
  expect(fs.statSync(path).mode & 0o777).toBe(0o660);
  await server.stop();
  expect(fs.readdirSync(dir)).toEqual([]);
});

test('the socket of a crashed agent is replaced, but not that of a running one', async () => {
  const first = await open();
  await expect(open()).rejects.toThrow('another agent is using this socket');

  first.server.close();

  expect(fs.existsSync(path)).toBe(true);
  await (await open()).close();
});

test('a file, a long path and a directory that others can write to are refused', async () => {
  fs.writeFileSync(path, 'data');
  await expect(open()).rejects.toThrow('is not a socket');
  await expect(open(path + 'x'.repeat(100))).rejects.toThrow('too long');
  fs.chmodSync(dir, 0o1777);
  await expect(open(`${path}2`)).rejects.toThrow('other users can write to its directory');
});

test('in a world-writable directory, the error suggests a path that works', async () => {
  fs.chmodSync(dir, 0o777);
  const nested = join(dir, 'tserf', 'rpc.sock');
  await expect(open()).rejects.toThrow(nested);

  await (await open(nested)).close();

  expect(fs.statSync(join(dir, 'tserf')).mode & 0o027).toBe(0);
});

test('a link, or a directory that is open to others, is not searched for sockets', () => {
  fs.symlinkSync(dir, path);
  expect([dir, path].map(isPrivateDir)).toEqual([true, false]);
  fs.chmodSync(dir, 0o770);
  expect(isPrivateDir(dir)).toBe(false);
});

test("the agent's user keeps all permissions when a reload restricts TCP", async () => {
  await using rpc = await startServer();

  rpc.host.access.setPrivileged(true);

  await eventually(() => rpc.lines.some((line) => line.includes('Listening on')));
  await using client = await Client.connect({ address: `localhost:${rpc.port}` });
  expect((await client.temporaryToken()).permissions).toEqual(['all']);
});

test('a client that connects during startup also finds the private socket', async () => {
  const listener = new RpcListener(':0');
  await listener.ready;
  const connecting = Client.connect({ address: `127.0.0.1:${listener.address.port}` });
  const host = new FakeHost();
  host.access.setPrivileged(true);

  const server = new RpcServer(listener, host.agent);

  await using client = await connecting;
  expect((await client.temporaryToken()).permissions).toEqual(['all']);
  await server.stop();
});
