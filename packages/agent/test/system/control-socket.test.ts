import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { requestControl } from '../../src/system/control-socket.js';

const dir = mkdtempSync(join(tmpdir(), 'control-'));
const socketPath = join(dir, 'sock');
afterAll(() => rmSync(dir, { recursive: true }));

/** Starts a server that, like the root script, responds after the client has closed its side. */
async function serve(respond: (request: string) => string): Promise<void> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let request = '';
    socket.on('data', (chunk) => {
      request += chunk;
    });
    socket.on('end', () => socket.end(respond(request)));
  });
  await once(server.listen(socketPath), 'listening');
  onTestFinished(async () => void (await once(server.close(), 'close')));
}

test('a request is one line, and resolves to the output before the status', async () => {
  await serve((request) => `${request}exit 3\nexit 0\n`);

  const lines = await requestControl(['unit', 'log', 'shop', '2'], { socketPath });

  expect(lines).toEqual(['unit log shop 2', 'exit 3']);
});

test('a huge line is truncated, and subsequent lines still arrive', async () => {
  await serve(() => `${'x'.repeat(1_000_000)}\nnext\nexit 0\n`);

  const lines = await requestControl(['app', 'log', 'shop', '2'], { socketPath });

  expect(lines.map((line) => line.length)).toEqual([262_144, 4]);
});

test.each([
  ['exit 0\nJob failed\nexit 1\n', 'Job failed'],
  ['exit 124\n', "'unit restart shop' failed with exit status 124"],
  ['', "the result of 'unit restart shop' is unknown"],
  ['exit 0\ntruncated', "the result of 'unit restart shop' is unknown"],
])('the response %j is a failure', async (response, message) => {
  await serve(() => response);

  await expect(requestControl(['unit', 'restart', 'shop'], { socketPath })).rejects.toThrow(
    message,
  );
});

test('without the service, the error says what provides the socket', async () => {
  await expect(requestControl(['unit', 'restart', 'shop'], { socketPath })).rejects.toThrow(
    /no such file or directory \(the tserf service provides this socket/,
  );
});
