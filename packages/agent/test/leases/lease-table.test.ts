import { beforeEach, describe, expect, test } from 'vitest';
import type { ServiceReport } from '../../src/health/service-report.js';
import { LeaseTable, leaseTtlMs } from '../../src/leases/lease-table.js';
import type { LeaseHolder } from '../../src/leases/protocol.js';

let nowMs: number;
let table: LeaseTable;

/**
 * Opens a table for a node that runs only `shop`. The cached state is `serving`, but a fresh check
 * finds the service down.
 */
function open(): LeaseTable {
  let tokens = 0;
  const report = (name: string, availability: ServiceReport['availability']) =>
    name === 'shop' ? { name, availability } : undefined;
  return new LeaseTable({
    nowMs: () => nowMs,
    newToken: () => `token-${++tokens}`,
    known: (name) => report(name, 'serving'),
    probe: async (name) => report(name, 'down'),
  });
}

beforeEach(() => {
  nowMs = 0;
  table = open();
});

function holder(id: string, more: Partial<LeaseHolder> = {}): LeaseHolder {
  return { id, coordinator: 'lb', description: id, sinceMs: 0, isPreemptible: false, ...more };
}

const survey = (keys = ['a'], services = ['shop', 'blog']) =>
  table.queries.survey({ keys, services });
const acquire = (token: string, by: LeaseHolder, keys = ['a'], services = ['shop', 'blog']) =>
  table.queries.acquire({ token, keys, services, holder: by });
const renew = (token: string, seq: number) => table.queries.renew({ token, seq });
const wait = (token: string, by: LeaseHolder, seq = 0) =>
  table.queries.wait({ token, seq, keys: ['a'], holder: by });
const release = (token: string) => table.queries.release({ token });

async function lease(by: LeaseHolder, keys = ['a'], services = ['shop']): Promise<string> {
  const { offer } = survey();
  expect(await acquire(offer, by, keys, services)).toMatchObject({ status: 'granted' });
  return offer;
}

describe('a lease', () => {
  test("reports fresh checks of the node's services, while a survey reports cached state", async () => {
    const { offer, services } = survey();
    const down = [{ name: 'shop', availability: 'down' }];

    expect(services).toEqual([{ name: 'shop', availability: 'serving' }]);
    expect(await acquire(offer, holder('x'))).toEqual({ status: 'granted', services: down });
    expect(await renew(offer, 0)).toEqual({ status: 'renewed', services: down });
  });

  test('needs an offer that is less than a minute old', async () => {
    const { offer } = survey();
    nowMs = 60_000;

    expect(await acquire(offer, holder('x'))).toEqual({ status: 'expired' });
    expect(await acquire('guessed', holder('x'))).toEqual({ status: 'expired' });
  });

  test('covers all its keys or none, and a refusal leaves the offer usable', async () => {
    const first = await lease(holder('x'), ['b']);
    const { offer } = survey();

    expect(await acquire(offer, holder('y'), ['a', 'b'])).toEqual({
      status: 'held',
      by: holder('x'),
    });
    expect(table.holderOf(['a'])).toBeUndefined();
    release(first);
    expect(await acquire(offer, holder('y'), ['a', 'b'])).toMatchObject({ status: 'granted' });
    expect(table.holderOfToken(offer, 'b')).toEqual(holder('y'));
    expect(table.holderOfToken(offer, 'c')).toBeUndefined();
  });

  test('is not extended by replayed messages, and not revived by them', async () => {
    const token = await lease(holder('x'));
    nowMs = 10_000;
    await renew(token, 1);
    nowMs += leaseTtlMs - 1;

    expect(await renew(token, 1)).toMatchObject({ status: 'renewed' });
    expect(await acquire(token, holder('x'))).toMatchObject({ status: 'granted' });
    nowMs += 1;
    expect(table.holderOfToken(token, 'a')).toBeUndefined();
    expect(await renew(token, 2)).toEqual({ status: 'expired' });
    expect(await acquire(token, holder('x'))).toEqual({ status: 'expired' });
  });

  test('cannot be acquired again after its release', async () => {
    const token = await lease(holder('x'));
    release(token);

    expect(await acquire(token, holder('x'))).toEqual({ status: 'expired' });
  });

  test('is preempted only if it is preemptible and the newcomer is not', async () => {
    const weak = (id: string) => holder(id, { isPreemptible: true });
    const preemptible = await lease(weak('r'), ['a']);
    await lease(holder('x'), ['b']);

    expect(await acquire(survey().offer, weak('s'))).toEqual({ status: 'held', by: weak('r') });
    expect(survey(['a', 'b']).holder).toEqual(holder('x'));
    expect(await acquire(survey().offer, holder('y'), ['a', 'b'])).toMatchObject({
      status: 'held',
    });
    expect(await renew(preemptible, 1)).toMatchObject({ status: 'renewed' });
    await lease(holder('y'), ['a']);
    expect(await renew(preemptible, 2)).toEqual({ status: 'expired' });
  });

  test('is revoked only by its holder and one of its keys, even during a check', async () => {
    const token = await lease(holder('x'));
    expect([table.revoke('y', 'a'), table.revoke('x', 'b')]).toEqual([false, false]);

    const renewing = renew(token, 1);
    expect(table.revoke('x', 'a')).toBe(true);

    expect(await renewing).toEqual({ status: 'expired' });
  });
});

describe('waiters', () => {
  test('queue behind the holder, ordered by time and ID', async () => {
    const token = await lease(holder('x'));
    const late = survey().offer;
    const b = survey().offer;
    const a = survey().offer;
    const lateHolder = holder('0', { sinceMs: 5 });

    expect(wait(late, lateHolder)).toEqual({ status: 'behind', holder: holder('x') });
    wait(b, holder('b'));
    wait(a, holder('a'));
    release(token);

    expect(survey().waiter).toEqual(holder('a'));
    expect(survey(['other']).waiter).toBeUndefined();
    expect(wait(late, lateHolder)).toEqual({ status: 'behind', holder: holder('a') });
    expect(wait(a, holder('a'))).toEqual({ status: 'next' });
    await acquire(a, holder('a'));
    expect(survey().waiter).toEqual(holder('b'));
  });

  test('neither wait for a preemptible holder nor block an acquire', async () => {
    await lease(holder('r', { isPreemptible: true }));

    expect(wait(survey().offer, holder('a'))).toEqual({ status: 'next' });
    await lease(holder('z', { sinceMs: 9 }));
  });

  test('expire 15 seconds after their last new message', () => {
    const { offer } = survey();
    wait(offer, holder('a'), 0);
    nowMs = 10_000;
    wait(offer, holder('a'), 1);
    nowMs = 24_999;
    expect(wait(offer, holder('a'), 1)).toEqual({ status: 'next' });

    nowMs = 25_000;
    expect(wait(offer, holder('a'), 2)).toEqual({ status: 'expired' });
  });
});

test('offers, leases and waiters are bounded', async () => {
  const oldest = survey().offer;
  for (let index = 0; index < 4_096; index += 1) survey();
  for (let index = 0; index < 256; index += 1) {
    await lease(holder('x'), [`key-${index}`]);
    wait(survey().offer, holder('y'));
  }

  await expect(acquire(survey().offer, holder('x'))).rejects.toMatchObject({ code: 'BUSY' });
  expect(() => wait(survey().offer, holder('y'))).toThrow('256 waiters');
  expect(await acquire(oldest, holder('x'))).toEqual({ status: 'expired' });
});
