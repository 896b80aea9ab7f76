import { Socket } from 'node:net';
import { Resolver } from '@tserf/core/internal';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { connectTcp } from '../../src/http-client/tcp.js';

/**
 * The connection attempts by address, in the order they started. They stay pending until the test
 * completes them.
 */
const attempts = vi.hoisted(() => new Map<string, Socket>());

vi.mock('node:net', async (original) => ({
  ...(await original<typeof import('node:net')>()),
  connect: ({ host }: { host: string }) => attempts.set(host, new Socket()).get(host),
}));

beforeEach(() => {
  attempts.clear();
  vi.useFakeTimers();
  vi.spyOn(Resolver.prototype, 'addressesOf').mockResolvedValue([
    '2001:db8::1',
    '2001:db8::2',
    '192.0.2.1',
  ]);
});
afterEach(() => void vi.useRealTimers());

const endpoint = { host: 'far.example', port: 80 };
const open = () => [...attempts].filter(([, socket]) => !socket.destroyed).map(([host]) => host);
const fail = (host: string, code: string) =>
  attempts.get(host)?.emit('error', Object.assign(new Error(code), { code }));

test('a distant address still wins after attempts on the others have started', async () => {
  const connecting = connectTcp(endpoint);

  await vi.advanceTimersByTimeAsync(250);
  expect(open()).toEqual(['2001:db8::1', '192.0.2.1']);
  await vi.advanceTimersByTimeAsync(3_000);
  attempts.get('2001:db8::1')?.emit('connect');

  expect(await connecting).toBe(attempts.get('2001:db8::1'));
  expect(open()).toEqual(['2001:db8::1']);
});

test('a failed attempt starts the next immediately, and the most informative error is reported', async () => {
  const connecting = connectTcp(endpoint);
  await vi.advanceTimersByTimeAsync(0);

  fail('2001:db8::1', 'ENETUNREACH');
  fail('192.0.2.1', 'ECONNREFUSED');
  fail('2001:db8::2', 'ENETUNREACH');

  await expect(connecting).rejects.toThrow('connection refused');
});

test('an abort closes all attempts', async () => {
  const aborter = new AbortController();
  const connecting = connectTcp(endpoint, { signal: aborter.signal });
  await vi.advanceTimersByTimeAsync(1_000);

  aborter.abort(new Error('enough'));

  await expect(connecting).rejects.toThrow('enough');
  expect(attempts.size).toBe(3);
  expect(open()).toEqual([]);
});
