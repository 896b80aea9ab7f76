import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { showHaproxy } from '../../src/load-balancer/haproxy/runtime-api.js';

/** Asks a stand-in for HAProxy, which echoes its commands unless one of them is unknown. */
async function show(...subjects: string[]) {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-haproxy-'));
  const path = join(dir, 'socket');
  const lines: string[] = [];
  const server = createServer((socket) =>
    socket.once('data', (data) => {
      const line = String(data).trim();
      lines.push(line);
      socket.end(`${line.includes('nonsense') ? 'Unknown' : line.replaceAll(';', '\n\n')}\n\n`);
    }),
  );
  onTestFinished(() => void server.close(() => rmSync(dir, { recursive: true })));
  await once(server.listen(path), 'listening');
  const { signal } = new AbortController();
  const outputs = await Promise.all(subjects.map((subject) => showHaproxy(path, subject, signal)));
  return { lines, outputs };
}

test('pools that are read together share one connection', async () => {
  expect(await show('stat shop', 'info', 'stat blog', 'info')).toEqual({
    lines: ['show stat shop;show info;show stat blog'],
    outputs: ['show stat shop', 'show info', 'show stat blog', 'show info'],
  });
});

test("one pool's error is not taken for another's output", async () => {
  expect((await show('stat shop', 'nonsense')).outputs).toEqual(['show stat shop', 'Unknown']);
});
