import { expect, test } from 'vitest';
import { Client } from '../../src/index.js';
import { header, ok, say, startFakeAgent } from '../fake-agent.js';

const record = (from: string, payload: string, type: string) =>
  `83a446726f6d${text(from)}a75061796c6f6164${payload}a454797065${text(type)}`;
const text = (value: string) =>
  (0xa0 + value.length).toString(16) + Buffer.from(value).toString('hex');
const nil = 'c0';
const withoutSender = [record('', nil, 'ack'), record('', nil, 'response')];
const done = record('', nil, 'done');

async function collect<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const one of stream) all.push(one);
  return all;
}

test('acks and responses arrive in order, and records without a sender are skipped', async () => {
  await using agent = await startFakeAgent(({ command, seq, socket }) => {
    say(socket, ok(seq));
    if (command !== 'query') return;
    const records = [
      record('alpha', nil, 'ack'),
      record('alpha', 'c4026869', 'response'),
      record('beta', 'a26869', 'response'),
      record('gamma', nil, 'response'),
      record('gamma', nil, 'verdict'),
      ...withoutSender,
      ...withoutSender,
      done,
    ];
    for (const one of records) say(socket, ok(seq), one);
  });
  await using client = await Client.connect(agent);

  const updates = await collect(await client.query('load'));

  expect(updates).toMatchObject([
    { type: 'ack', from: 'alpha' },
    { type: 'response', from: 'alpha', payload: new Uint8Array([0x68, 0x69]) },
    { type: 'response', from: 'beta', text: 'hi' },
    { type: 'response', from: 'gamma', payload: undefined, text: '' },
  ]);
});

test('records after the end of a query are skipped', async () => {
  await using agent = await startFakeAgent(({ command, seq, socket }) => {
    say(socket, ok(seq));
    if (command === 'query')
      for (const one of [done, ...withoutSender, done]) say(socket, ok(seq), one);
    if (command === 'members') say(socket, '81a74d656d6265727390');
  });
  await using client = await Client.connect(agent);

  expect(await collect(await client.query('load'))).toEqual([]);
  expect(await client.members()).toEqual([]);
});

test('a refused query rejects with the agent’s message', async () => {
  const refusal = 'query exceeds limit of 1024 bytes';
  await using agent = await startFakeAgent(({ seq, socket }) => say(socket, header(seq, refusal)));
  await using client = await Client.connect(agent);

  await expect(client.query('load', new Uint8Array(2_000))).rejects.toMatchObject({
    code: 'REFUSED',
    message: refusal,
  });
});

test('breaking out of a query sends nothing to the agent', async () => {
  const commands: string[] = [];
  await using agent = await startFakeAgent(({ command, seq, socket }) => {
    commands.push(command);
    if (command === 'query') say(socket, ok(seq), ok(seq), record('alpha', nil, 'ack'));
    else say(socket, ok(2), done, ok(seq), '81a74d656d6265727390');
  });
  await using client = await Client.connect(agent);

  for await (const { from } of await client.query('load', '', { requestAck: true })) {
    expect(from).toBe('alpha');
    break;
  }

  expect(await client.members()).toEqual([]);
  expect(commands).toEqual(['query', 'members']);
});

test('a query throws when the connection is lost', async () => {
  await using agent = await startFakeAgent(({ seq, socket }) => {
    say(socket, ok(seq), ok(seq), record('alpha', nil, 'ack'));
    setImmediate(() => socket.end());
  });
  await using client = await Client.connect(agent);

  await expect(collect(await client.query('load'))).rejects.toMatchObject({
    code: 'CLOSED',
    message: 'client closed',
  });
});

test('with a reply timeout, a query fails when the agent stops responding', async () => {
  let isFrozen = false;
  const commands: string[] = [];
  await using agent = await startFakeAgent(({ command, seq, socket }) => {
    commands.push(command);
    if (!isFrozen) say(socket, ok(seq));
    // The agent responds to the first liveness check (a `stop` request) and then hangs.
    if (command === 'stop') isFrozen = true;
  });
  await using client = await Client.connect({ ...agent, replyTimeoutMs: 500 });

  await expect(collect(await client.query('load'))).rejects.toMatchObject({ code: 'TIMEOUT' });
  expect(commands).toEqual(['query', 'stop', 'stop']);
});
