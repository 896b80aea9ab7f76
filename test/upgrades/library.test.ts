// @module-tag nightly
// @module-tag needs/history
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, defineCall, ResponderError } from '@tserf/core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { z } from 'zod';
import { eventually } from '../harness/eventually.ts';
import { type Clone, newestReleasedCommit, releasedClone, thisClone } from '../harness/released.ts';

/* A member of the newest released commit and one of this build share a cluster. */

const patiently = { withinMs: 30_000 };
const encryptionKey = randomBytes(32).toString('base64');
const tags = { role: 'store' };
const members = {} as Record<'released' | 'current', Cluster>;

async function start(node: string, { dir }: Clone, seeds: string[]): Promise<Cluster> {
  const core: { Cluster: typeof Cluster } = createRequire(join(dir, 'package.json'))('@tserf/core');
  const bind = '127.0.0.1:0';
  const member = await core.Cluster.start({ node, bind, tags, encryptionKey, join: seeds });
  member.onRequest('repeat', ({ from, text }) => `${from} to ${node}: ${text.repeat(10)}`);
  member.onRequest('fail', () => Promise.reject(new Error('sold out')));
  member.onQuery('repeat', ({ text }) => `${node}: ${text.repeat(100)}`);
  return member;
}

beforeAll(async () => {
  members.released = await start('released', await releasedClone(newestReleasedCommit), []);
  members.current = await start('current', thisClone, [`127.0.0.1:${members.released.bind.port}`]);
  await eventually(() => expect(members.released.members).toHaveLength(2), patiently);
});

afterAll(() => Promise.all(Object.values(members).map((member) => member.close())));

describe.each([
  ['released', 'current'],
  ['current', 'released'],
] as const)('from the %s member to the %s one', (from, to) => {
  test.each([1, 50_000])('a request of %i bytes gets its response', async (bytes) => {
    const payload = 'x'.repeat(bytes);

    const { text } = await members[from].request(to, 'repeat', payload);

    expect(text).toBe(`${from} to ${to}: ${payload.repeat(10)}`);
  });

  test('a slow request gets its response, while the other side is asked about it', async () => {
    members[to].onRequest('slow', () => sleep(2_500, 'done'));

    expect((await members[from].request(to, 'slow')).text).toBe('done');
  });

  test('a request that fails says why', async () => {
    await expect(members[from].request(to, 'fail', '')).rejects.toMatchObject({
      code: 'REMOTE_ERROR',
      message: expect.stringContaining('sold out'),
    });
    await expect(members[from].request(to, 'other', '')).rejects.toMatchObject({
      code: 'NO_RESPONDER',
    });
  });

  test('an event arrives', async () => {
    const received: unknown[] = [];
    members[to].on('user', (event) => received.push([event.name, event.json()]));

    await members[from].event('limits', { from });

    await eventually(() => expect(received).toEqual([['limits', { from }]]), patiently);
  });

  // The larger response doesn't fit into a packet.
  test.each([1, 500])('a query of %i bytes gets its response', async (bytes) => {
    const payload = 'x'.repeat(bytes);

    const query = await members[from].query('repeat', payload, { timeoutMs: patiently.withinMs });

    const { responses } = await query.finished;
    expect(responses.find((each) => each.from === to)?.text).toBe(`${to}: ${payload.repeat(100)}`);
  });
});

test('the released member responds with a stream of one item, and is refused a stream', async () => {
  members.current.onRequest('list', async function* () {
    yield 'x';
  });

  const items = await Array.fromAsync(members.current.requestStream('released', 'repeat', 'x'));

  expect(items.map(({ text }) => text)).toEqual(['current to released: xxxxxxxxxx']);
  await expect(members.released.request('current', 'list')).rejects.toThrow('with a stream');
});

test('both agree on the owner of each key', () => {
  const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`);
  const ownersFor = (member: Cluster) => keys.map((key) => member.ownerOf(key, { tags })?.name);

  expect(ownersFor(members.current)).toEqual(ownersFor(members.released));
  expect(new Set(ownersFor(members.current))).toEqual(new Set(['released', 'current']));
});

test('a released caller reaches a declared responder, and gets its errors as REMOTE_ERROR', async () => {
  const half = defineCall({ name: 'half', input: z.int(), output: z.number() });
  members.current.onRequest(half, (value) => {
    if (value < 0) throw new ResponderError('NEGATIVE', 'below zero');
    return value / 2;
  });
  const failure = (text: string) => ({
    code: 'REMOTE_ERROR',
    message: expect.stringContaining(text),
  });
  const send = (value: number) => members.released.request('current', 'half', value);

  expect((await send(4)).json()).toBe(2);
  await expect(send(-4)).rejects.toMatchObject(failure('NEGATIVE: below zero'));
  await expect(send(0.5)).rejects.toMatchObject(failure('invalid input'));
});
