// @module-tag ci
import { Client } from '@tserf/client';
import { UserEvent } from '@tserf/core';
import { expect, test } from 'vitest';
import { ok, request, startServer, text } from './fake-host.js';

/** Large enough that all event numbers are encoded with the same length. */
const firstNumber = 100_000;

const event = (number: number) =>
  new UserEvent({ name: 'flood', ltime: firstNumber + number, payload: new Uint8Array(4_000) });

const settled = () => new Promise((resolve) => setImmediate(resolve));

/**
 * Creates a client that has started a stream and stopped reading, along with a function that floods
 * it with events.
 */
async function stuckClient(options: Parameters<typeof startServer>[0] = {}) {
  const rpc = await startServer(options);
  const client = await (await rpc.connect()).shakeHands();
  client.send(request('stream', 1), '80');
  await client.expect(ok(1));
  client.socket.pause();

  let sent = 0;
  /**
   * Emits events until their count reaches `end` or, if `end` is a string, until a log line
   * contains it. Returns the number of events.
   */
  const floodUntil = async (end: number | string) => {
    const isOver = () =>
      typeof end === 'number' ? sent >= end : rpc.lines.some((line) => line.includes(end));
    while (!isOver()) {
      for (let burst = 0; burst < 200; burst++) rpc.host.emit(event(sent++));
      await settled();
    }
    return sent;
  };
  return { rpc, client, floodUntil };
}

test('a client that stops reading loses the newest events, the log counts them, and other clients lose none', async () => {
  const { rpc, client, floodUntil } = await stuckClient();
  await using _ = rpc;
  const total = await floodUntil(20_000);
  const logged = rpc.lines.length;
  await using other = await Client.connect(rpc);

  expect(await other.members()).toHaveLength(2);
  expect(client.socket.destroyed).toBe(false);
  await expect
    .poll(() => droppedIn(rpc.lines.slice(logged)), { timeout: 30_000 })
    .toBeGreaterThan(0);
  const dropped = droppedIn(rpc.lines);
  const { localPort } = client.socket;
  expect(rpc.lines.at(-1)).toMatch(
    new RegExp(`Dropping event to ipc\\.client: 127\\.0\\.0\\.1:${localPort} \\(\\d+ dropped\\)$`),
  );

  // When the client reads again, it gets the buffered events intact and in order.
  client.socket.resume();
  for (let count = 0, last = -1; count < total - dropped; count++) {
    const number = numberIn(await client.read(recordBytes));
    expect(number).toBeGreaterThan(last);
    last = number;
  }
  client.send(request('stop', 2), `81${text('Stop')}01`);
  await client.expect(ok(2));
});

/** The bytes that precede the four-byte event number. */
const recordStart = `${ok(1)}85${text('Coalesce')}c2${text('Event')}${text('user')}${text('LTime')}ce`;
const recordEnd = `${text('Name')}${text('flood')}${text('Payload')}c50fa0${'00'.repeat(4_000)}`;
const recordBytes = (recordStart.length + 8 + recordEnd.length) / 2;

/** Reads the number of an event from its record. */
function numberIn(record: string): number {
  const number = record.slice(recordStart.length, recordStart.length + 8);
  expect(record).toBe(recordStart + number + recordEnd);
  return Number.parseInt(number, 16) - firstNumber;
}

function droppedIn(lines: readonly string[]): number {
  const counts = lines.map((line) => /\((\d+) dropped\)$/.exec(line)?.[1] ?? '0');
  return counts.reduce((sum, count) => sum + Number(count), 0);
}

test('a client that reads nothing for too long is disconnected', async () => {
  const { rpc, client, floodUntil } = await stuckClient({ stallTimeoutMs: 200 });
  await using _ = rpc;

  // The timeout starts only once the kernel's socket buffers are full, and they grow under load.
  await floodUntil('Closing');

  expect(rpc.lines.filter((line) => line.includes('Closing'))).toEqual([
    `[WARN] agent.ipc: Closing ipc.client: 127.0.0.1:${client.socket.localPort}: the client has not read any data for 0.2 s`,
  ]);
  await expect.poll(() => rpc.host.subscribers).toBe(0);
});

test('an idle client stays connected', async () => {
  await using rpc = await startServer({ stallTimeoutMs: 20 });
  await using client = await Client.connect(rpc);

  await new Promise((resolve) => setTimeout(resolve, 100));

  expect(await client.members()).toHaveLength(2);
});

test('a monitor that stops reading loses lines, and the warning about it does not cause more warnings', async () => {
  await using rpc = await startServer();
  const client = await (await rpc.connect()).shakeHands();
  client.send(request('monitor', 1), `81${text('LogLevel')}${text('TRACE')}`);
  await client.expect(ok(1));
  client.socket.pause();

  const line = 'x'.repeat(8_000);
  for (let burst = 0; burst < 40; burst++) {
    for (let index = 0; index < 100; index++) rpc.host.log('INFO', line);
    await settled();
  }

  const warnings = () => rpc.lines.filter((entry) => entry.includes('Dropping logs'));
  await expect.poll(() => warnings().length, { timeout: 30_000 }).toBe(1);
  expect(warnings()[0]).toMatch(
    new RegExp(`to ipc\\.client: 127\\.0\\.0\\.1:${client.socket.localPort} \\(\\d+ dropped\\)$`),
  );
  // The agent logs no further warning unless it drops more lines.
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  expect(warnings()).toHaveLength(1);
});
