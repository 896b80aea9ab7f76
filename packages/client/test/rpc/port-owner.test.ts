import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkPortOwner } from '../../src/rpc/port-owner.js';

const nobody = 65_534;

/** Accepts one client, and then frees the port. */
const squatter = `
  process.setuid(${nobody});
  const server = net.createServer((socket) => server.close() && socket.write('hello'));
  server.listen(0, process.argv[1] || undefined, () => console.log(String(server.address().port)));`;

test.runIf(process.platform === 'linux' && process.geteuid?.() === 0).each(['127.0.0.1', ''])(
  'where the service is installed, a listener of another user on "%s" is refused',
  { timeout: 60_000 },
  async (host) => {
    const folder = mkdtempSync(join(tmpdir(), 'tserf-service-'));
    const child = spawn(process.execPath, ['-e', squatter, host]);
    const socket = connect(Number(await once(child.stdout, 'data')), '127.0.0.1');
    onTestFinished(
      () => void [socket.destroy(), child.kill(), rmSync(folder, { recursive: true })],
    );
    await once(socket, 'data');

    await expect(checkPortOwner(socket, folder)).rejects.toThrow(`belongs to user ${nobody}`);
    await checkPortOwner(socket, join(folder, 'not installed'));
    chownSync(folder, nobody, nobody);
    await checkPortOwner(socket, folder);
  },
);
