import { expect, test } from 'vitest';
import { ConnectionError } from '../../src/net/connection.js';
import { plainSeal } from '../wire/vectors.js';
import { FakeConnection, remote } from './recorder-world.js';
import { acknowledge, ShellUnderTest, sentOn } from './shell-under-test.js';

/** It has the type byte of a query, so its buffer must not be freed. */
const large = new Uint8Array(200_000).fill(4);
const toRemote = { type: 'streamUser', to: remote, node: 'n9', deadlineMs: 9_000 } as const;
const amongSerf = (seal = plainSeal) => new ShellUnderTest({ isTserf: () => false, seal });

test.each([
  ['small, packed', large.subarray(0, 2_000)],
  ['large, as it is', large],
])('a Serf member gets a message on a stream of its own: %s', async (_, message) => {
  const node = amongSerf({ ...plainSeal, compression: true });

  await node.perform({ ...toRemote, message });

  expect(node.world.dialed).toEqual([{ to: remote, timeoutMs: 8_000 }]);
  expect(sentOn(node.connections[0])).toEqual({
    first: { type: 'user', body: message },
    bytes: 0,
    messages: [],
  });
  expect(node.connections[0]?.ending).toBe('finished');
  expect(node.metrics.total('sent_user_streams')).toBe(1);
  expect(large).toHaveLength(200_000);
});

test('a message has at most a minute, whatever its deadline', async () => {
  const node = amongSerf();

  await node.perform({ ...toRemote, message: large, deadlineMs: 2 ** 50 });

  expect(node.world.dialed).toEqual([{ to: remote, timeoutMs: 60_000 }]);
});

test.each([true, false])('a lost message is logged and counted (tserf: %j)', async (isTserf) => {
  const node = new ShellUnderTest({ isTserf: () => isTserf });
  node.dialFailure = new ConnectionError('dial tcp 10.0.0.9:7946: connect: connection refused');

  await node.perform({ ...toRemote, message: large });

  expect(node.metrics.total('failed_user_streams')).toBe(1);
  expect(node.world.lines).toEqual([
    'WARN serf: Failed to send 200000 bytes to n9 (10.0.0.9:7946) by stream: ' +
      'dial tcp 10.0.0.9:7946: connect: connection refused',
  ]);
});

test.each([true, false])('nothing is sent after its deadline (tserf: %j)', async (isTserf) => {
  const node = new ShellUnderTest({ isTserf: () => isTserf });

  await node.perform({ ...toRemote, message: large, deadlineMs: 500 });

  expect(node.world.dialed).toEqual([]);
  expect(node.world.lines).toEqual([
    expect.stringMatching(/by stream: it could not be sent in time$/),
  ]);
});

test('at most 64 streams to Serf members are open (16 per address), and the rest wait', async () => {
  const node = amongSerf();
  const ends: (() => void)[] = [];
  const hosts: string[] = [];
  const slow = new FakeConnection();
  slow.write = () => new Promise((end) => ends.push(end));
  node.world.dial = async ({ host }) => {
    hosts.push(host);
    return slow;
  };
  const others = Array.from({ length: 60 }, (_, count) => `10.0.1.${count}`);
  const message = large.subarray(0, 100);

  await node.perform(
    ...[...Array(20).fill(remote.host), ...others].map((host) => ({
      ...toRemote,
      to: { ...remote, host },
      message,
    })),
  );
  expect(ends).toHaveLength(64);
  expect(hosts.filter((host) => host === remote.host)).toHaveLength(16);

  while (ends.length > 0) {
    for (const end of ends.splice(0)) end();
    await node.turns();
  }
  expect(node.metrics.total('sent_user_streams')).toBe(80);
});

test('the backlog is limited by size, and one address cannot starve the others', async () => {
  const node = new ShellUnderTest();
  node.world.dial = () => new Promise(() => {});
  const message = new Uint8Array(16 * 1_024 * 1_024);
  const to = (host: string) => ({ ...toRemote, to: { ...remote, host }, message });

  await node.perform(to('10.0.0.8'), to('10.0.0.8'), to('10.0.0.8'));
  expect(node.metrics.total('dropped_user_streams')).toBe(1);
  expect(node.world.lines).toEqual([expect.stringContaining('too many other messages')]);

  await node.perform(to('10.0.0.9'), to('10.0.0.9'), to('10.0.0.9'), to('10.0.0.10'));
  expect(node.metrics.total('dropped_user_streams')).toBe(3);
});

test('a node that shuts down can wait until its messages are acknowledged', async () => {
  const node = new ShellUnderTest();
  await node.perform({ ...toRemote, message: large });
  let isSent = false;
  void node.shell.sent().then(() => {
    isSent = true;
  });
  await node.turns();
  expect(isSent).toBe(false);

  acknowledge(node.connections[0]);
  await node.turns();

  expect(isSent).toBe(true);
});
