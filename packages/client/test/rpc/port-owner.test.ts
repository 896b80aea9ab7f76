import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkPortOwner } from '../../src/rpc/port-owner.js';

const nobody = 65_534;

/** Accepts one client, then releases the port. */
const squatter = `
  process.setuid(${nobody});
  const server = net.createServer((socket) => server.close() && socket.write('hello'));
  server.listen(0, process.argv[1] || undefined, () => console.log(String(server.address().port)));`;

test.runIf(process.platform === 'linux' && process.geteuid?.() === 0).each(['127.0.0.1', ''])(
  'if the service is installed, refuses another user’s listener on "%s"',
  { timeout: 60_000 },
  async (host) => {
    const dir = mkdtempSync(join(tmpdir(), 'tserf-service-'));
    const child = spawn(process.execPath, ['-e', squatter, host]);
    const socket = connect(Number(await once(child.stdout, 'data')), '127.0.0.1');
    onTestFinished(() => void [socket.destroy(), child.kill(), rmSync(dir, { recursive: true })]);
    await once(socket, 'data');

    await expect(checkPortOwner(socket, dir)).rejects.toThrow(`belongs to user ${nobody}`);
    await checkPortOwner(socket, join(dir, 'not installed'));
    chownSync(dir, nobody, nobody);
    await checkPortOwner(socket, dir);
  },
);
