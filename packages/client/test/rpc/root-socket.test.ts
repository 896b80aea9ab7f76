import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, lchownSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { dialAsRoot } from '../../src/rpc/root-socket.js';
import { privateDirOf, privateSocketName } from '../../src/wire/sockets.js';

/** These users have no accounts. */
const ada = 54_331;
const eve = 54_332;

const listener = `
  process.setuid(${ada});
  const server = net.createServer((socket) => socket.write('hello'));
  server.listen(0, process.argv[1] || undefined, () => console.log(String(server.address().port)));`;

/** Connects to a port of Ada's, and opens a socket with that port's name in a user's directory. */
async function arrange(user: number, host = '127.0.0.1') {
  const child = spawn(process.execPath, ['-e', listener, host]);
  const port = Number(await once(child.stdout, 'data'));
  const tcp = connect(port, '127.0.0.1');
  await once(tcp, 'data');
  const dir = privateDirOf(user);
  const path = `${dir}/${privateSocketName(host, port)}`;
  mkdirSync(dir, { recursive: true });
  const server = createServer((socket) => socket.end()).listen(path);
  await once(server, 'listening');
  for (const each of [dir, path]) chownSync(each, user, user);
  onTestFinished(() => {
    tcp.destroy();
    child.kill();
    server.close();
    rmSync(dir, { recursive: true });
  });
  async function isFound(): Promise<boolean> {
    const socket = await dialAsRoot(tcp, new AbortController().signal);
    socket?.destroy();
    return socket !== undefined;
  }
  return { path, isFound };
}

describe.runIf(process.platform === 'linux' && process.geteuid?.() === 0)('root', () => {
  test.each(['127.0.0.1', '0.0.0.0'])('finds the socket of the user at %s', async (host) => {
    expect(await (await arrange(ada, host)).isFound()).toBe(true);
  });

  test('ignores the socket of a user who does not own the port', async () => {
    expect(await (await arrange(eve)).isFound()).toBe(false);
  });

  test("is not led to somebody else's socket", async () => {
    const { path, isFound } = await arrange(ada);
    chownSync(path, 0, 0);
    expect(await isFound()).toBe(false);

    renameSync(path, `${path}.root`);
    symlinkSync(`${path}.root`, path);
    lchownSync(path, ada, ada);
    expect(await isFound()).toBe(false);
  });
});
