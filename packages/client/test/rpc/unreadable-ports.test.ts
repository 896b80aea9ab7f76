import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { expect, test, vi } from 'vitest';
import { checkPortOwner } from '../../src/rpc/port-owner.js';

vi.mock('node:fs/promises', { spy: true });

const socket = { remoteAddress: '127.0.0.1', remotePort: 7373 } as Socket;

function failReadsWith(code: string): void {
  vi.mocked(readFile).mockRejectedValue(Object.assign(new Error(code), { code }));
}

test('a port is not trusted if the table of sockets cannot be read', async () => {
  failReadsWith('EMFILE');

  await expect(checkPortOwner(socket, tmpdir())).rejects.toThrow('belongs to an unknown user');
});

test('a system without that table skips the check', async () => {
  failReadsWith('ENOENT');

  await expect(checkPortOwner(socket, tmpdir())).resolves.toBeUndefined();
});
