import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import os, { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { RpcListener } from '../../src/rpc/rpc-listener.js';
import { RpcServer } from '../../src/rpc/rpc-server.js';
import { pretendPlatform } from '../platform.js';
import { FakeHost } from './fake-host.js';

const user = os.userInfo();
vi.spyOn(os, 'userInfo').mockImplementation(() => user as never);

let dir: string;
let server: RpcServer;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-profiles-'));
  user.homedir = join(dir, 'ada');
});
pretendPlatform('win32');
afterEach(async () => {
  await server.stop();
  rmSync(dir, { recursive: true });
});

/** Starts a server that restricts TCP, and resolves to its address for clients. */
async function start(rpcAddress: string, host = new FakeHost()): Promise<string> {
  const listener = new RpcListener(rpcAddress);
  host.access.setPrivileged(true);
  server = new RpcServer(listener, host.agent);
  await server.ready;
  return `127.0.0.1:${listener.address.port}`;
}

async function permissionsAt(address: string, authKey = ''): Promise<readonly string[]> {
  await using client = await Client.connect({ address, authKey });
  return (await client.temporaryToken()).permissions;
}

test("on Windows, the agent's user may do everything, and another user may only read", async () => {
  const address = await start('127.0.0.1:0');

  expect(await permissionsAt(address)).toEqual(['all']);
  user.homedir = join(dir, 'eve');
  expect(await permissionsAt(address)).toEqual(['read']);
});

test("a client with its own token does not get the owner's permissions", async () => {
  const host = new FakeHost();
  const address = await start('127.0.0.1:0', host);
  const { token } = host.access.grant('a script', ['read']);

  await using client = await Client.connect({ address, authKey: token });

  await expect(client.listKeys()).rejects.toThrow('Permission denied');
});

test('the token is removed when the agent stops', async () => {
  await start('127.0.0.1:0');
  const tokens = join(user.homedir, 'AppData/Local/tserf/tokens');
  expect(readdirSync(tokens)).toHaveLength(1);

  await server.stop();

  expect(readdirSync(tokens)).toEqual([]);
});

test('no token is written for a port that another user could take over', async () => {
  const address = await start('0.0.0.0:0');

  expect(await permissionsAt(address)).toEqual(['read']);
  expect(existsSync(user.homedir)).toBe(false);
});
