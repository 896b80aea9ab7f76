import { afterEach, expect, test, vi } from 'vitest';
import type { QueryOptions } from '../../src/cluster/query.js';
import { logInto } from './log-lines.js';
import { addressOf, shutDownAll, soon, start, startThree } from './nodes.js';

afterEach(shutDownAll);

test('an event reaches every member exactly once, including its sender', async () => {
  const members = await startThree();
  const [a] = members;
  const received = members.map((member) => {
    const events: string[] = [];
    member.on('user', ({ name, payload, coalesce }) =>
      events.push(`${name} ${Buffer.from(payload ?? '').toString('hex')} ${coalesce}`),
    );
    return events;
  });

  for (const [index, member] of members.entries()) {
    await member.event(`from-${member.name}`, Uint8Array.of(0, 255, 10, index));
    // Use different payloads, because events with the same name, payload and Lamport time are
    // delivered only once.
    await member.event('same', member.name, { coalesce: true });
  }

  const expected = ['from-a 00ff0a00 false', 'from-b 00ff0a01 false', 'from-c 00ff0a02 false'];
  const same = ['same 61 true', 'same 62 true', 'same 63 true'];
  await vi.waitFor(() => {
    for (const events of received) expect([...events].sort()).toEqual([...expected, ...same]);
  }, soon);
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  for (const events of received) expect(events).toHaveLength(6);
  await expect(a.event('large', new Uint8Array(600))).rejects.toMatchObject({
    code: 'REFUSED',
    message: 'user event exceeds configured limit of 512 bytes before encoding',
  });
});

test('a new member receives earlier events only with replay, and each event once', async () => {
  const a = await start('a', { thread: false });
  const b = await start('b', { thread: false, join: [addressOf(a)] });
  await a.event('first', '1');
  await a.event('second', '2');
  // Wait for the event queues to drain. Otherwise, gossip could deliver the events to a new member
  // before its join push/pull does.
  for (const member of [a, b]) {
    const isQuiet = async () => expect(await member.stats()).toMatchObject({ event_queue: '0' });
    await vi.waitFor(isQuiet, soon);
  }
  const late = await start('late');
  const curious = await start('curious', { thread: false });
  const received = [late, curious].map((member) => {
    const names: string[] = [];
    member.on('user', ({ name }) => names.push(name));
    return names;
  });

  await late.join([addressOf(a)]);
  await curious.join([addressOf(a)], { replay: true });
  await a.event('third', '3');

  await vi.waitFor(() => expect(received[0]).toContain('third'), soon);
  await vi.waitFor(() => expect(received[1]).toContain('third'), soon);
  expect(received).toEqual([['third'], ['first', 'second', 'third']]);
});

test('a query collects acks and responses from its targets, and finishes when all have responded', async () => {
  const members = await startThree();
  const [a, b, c] = members;
  await c.updateTags({ set: { role: 'db' } });
  await vi.waitFor(() => expect(a.member('c')?.tags).toEqual({ role: 'db' }), soon);
  for (const member of members) {
    member.onQuery(
      'load',
      ({ from, payload }) => `${member.name} ${from} ${Buffer.from(payload ?? '')}`,
    );
  }
  const asked = async (options: QueryOptions) => {
    const query = await a.query('load', '15m', { requestAck: true, timeoutMs: 30_000, ...options });
    const { acks, responses, early } = await query.finished;
    const answers = responses.map(({ payload }) => Buffer.from(payload ?? '').toString());
    return { acks: [...acks].sort(), answers: answers.sort(), early };
  };

  expect(await asked({})).toEqual({
    acks: ['a', 'b', 'c'],
    answers: ['a a 15m', 'b a 15m', 'c a 15m'],
    early: true,
  });
  expect(await asked({ filterNodes: ['b', 'nobody'] })).toEqual({
    acks: ['b'],
    answers: ['b a 15m'],
    early: true,
  });
  expect(await asked({ filterTags: { role: '^d' }, relayFactor: 1 })).toEqual({
    acks: ['c'],
    answers: ['c a 15m'],
    early: true,
  });

  // Remove b's responder, so that the query stays open while it waits for b.
  b.offQuery('load');
  const query = await a.query('load', '15m', { requestAck: true, timeoutMs: 60_000 });
  const updates: string[] = [];
  for await (const update of query) {
    updates.push(`${update.type} ${update.from}`);
    if (updates.length === 5) break;
  }
  expect(updates.sort()).toEqual(['ack a', 'ack b', 'ack c', 'response a', 'response c']);
  query.close();
  expect(await query.finished).toMatchObject({ early: false });
});

test('a 600 kB response arrives intact, and one over the limit is rejected', async () => {
  const lines: string[] = [];
  const refused = () => lines.filter((line) => line.includes('cluster:'));
  const [a, b, c] = await startThree(() => ({ logger: logInto(lines) }));
  const large = Uint8Array.from({ length: 600_000 }, (_, index) => index % 251);
  b.onQuery('dump', () => large);
  c.onQuery('dump', () => new Uint8Array(1_100_000));

  const query = await a.query('dump', undefined, { filterNodes: ['b', 'c'], timeoutMs: 60_000 });
  const { value: response } = await query.responses().next();
  await vi.waitFor(() => expect(refused()).toHaveLength(1), soon);
  query.close();

  expect(response?.from).toBe('b');
  expect(Buffer.compare(response?.payload ?? large.subarray(1), large)).toBe(0);
  expect(refused()).toEqual([
    "warn cluster: Failed to respond to query 'dump': failed to respond to key query: response exceeds limit of 1048576 bytes",
  ]);
  // A stream counts as sent once it is acknowledged.
  await vi.waitFor(async () => expect((await b.stats())['sent_user_streams']).toBe('1'), soon);
});
