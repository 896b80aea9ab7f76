import { expect, test } from 'vitest';
import { decide, type NodeState } from '../../src/coordinator/plan.js';
import { type Lock, lockAfter, lockLimitMs } from '../../src/protocol/lease.js';
import { admit, type Order, ordersLimit, remember, writeOrder } from '../../src/protocol/spec.js';

const limits = { canary: 1, batch: 2, maxFailures: 0, undoes: true };

/** Nodes a, b, c … in these states. */
const nodes = (...states: readonly NodeState[]) =>
  states.map((state, index) => ({
    name: String.fromCharCode(97 + index),
    state,
    isOut: false,
    isConfirmed: false,
  }));

test('the canary changes first, and is checked once more before the others follow', () => {
  const [first, ...others] = nodes('done', 'waiting', 'waiting', 'waiting');
  expect(decide(limits, nodes('waiting', 'waiting', 'waiting'))).toEqual({
    type: 'apply',
    nodes: ['a'],
  });
  expect(decide(limits, nodes('done', 'waiting', 'waiting'))).toEqual({
    type: 'check',
    nodes: ['a'],
  });
  expect(
    decide(limits, [{ ...(first as (typeof others)[0]), isConfirmed: true }, ...others]),
  ).toEqual({
    type: 'apply',
    nodes: ['b', 'c'],
  });
});

test('a node that had the version before is no canary', () => {
  expect(decide(limits, nodes('unchanged', 'waiting', 'waiting'))).toEqual({
    type: 'apply',
    nodes: ['b'],
  });
});

test('nodes that are out of use for another reason count in the batch', () => {
  const [a, b, c] = nodes('done', 'waiting', 'waiting');
  const all = [{ ...a, isConfirmed: true, isOut: true }, b, c] as ReturnType<typeof nodes>;
  expect(decide(limits, all)).toEqual({ type: 'apply', nodes: ['b'] });
});

test('a node that ends an earlier change holds up only the end', () => {
  const late = { name: 'z', state: 'preparing', isOut: true, isConfirmed: false } as const;

  expect(decide(limits, [...nodes('waiting'), late])).toEqual({ type: 'apply', nodes: ['a'] });
  expect(decide(limits, [...nodes('done'), late])).toEqual({ type: 'apply', nodes: [] });
});

test('a failed canary ends the rollout, even if failures are allowed', () => {
  expect(decide({ ...limits, maxFailures: 5 }, nodes('failed', 'waiting'))).toEqual({
    type: 'end',
    result: 'failed',
  });
});

test('with too many failures, the changed nodes go back', () => {
  expect(decide(limits, nodes('done', 'failed', 'waiting'))).toEqual({
    type: 'undo',
    nodes: ['a'],
  });
  expect(decide(limits, nodes('undone', 'failed', 'waiting'))).toEqual({
    type: 'end',
    result: 'failed',
  });
});

/** Takes the lock, one second after another. */
function take(lock: Lock, request: object, second = 0) {
  const message = {
    rollout: 'one',
    coordinator: 'ops',
    isCatchUp: false,
    seq: 1,
    token: 'free',
    ...request,
  };
  return lockAfter(lock, message, { nowMs: second * 1_000, newToken: `token ${second}` });
}

test('only the current token takes a lock, so that recorded messages do nothing', () => {
  const { isMine, lock } = take({ token: 'free' }, {});
  expect(isMine).toBe(true);
  expect(take(lock, {}, 1).isMine).toBe(false);
  expect(take(lock, { seq: 2 }, 1).isMine).toBe(true);
  expect(take(lock, { rollout: 'two', token: lock.token }, 1).isMine).toBe(false);
  expect(take(lock, { rollout: 'two' }, 1 + lockLimitMs / 1_000).isMine).toBe(false);
});

test('an order takes the lock of a catch-up, but no catch-up that of an order', () => {
  const { lock } = take({ token: 'free' }, { isCatchUp: true });
  const taken = take(lock, { rollout: 'two', token: lock.token }, 1);
  expect(taken.isMine).toBe(true);
  const request = { rollout: 'three', token: taken.lock.token, isCatchUp: true };
  expect(take(taken.lock, request, 2).isMine).toBe(false);
});

const orderOf = (number: number, fields: Partial<Order> = {}) =>
  writeOrder({
    id: `${number}`,
    number,
    atMs: 0,
    resource: 'shop',
    to: { role: 'web' },
    version: 'v',
    by: 'ada',
    plan: { canary: 1, batch: '1', maxFailures: 0 },
    ...fields,
  });

test('of the orders for the same receivers, the newest is remembered', () => {
  const old = orderOf(1);
  const other = orderOf(2, { to: { role: 'db' } });
  const orders = remember([old, other], orderOf(3));
  expect(orders.map(({ number }) => number)).toEqual([2, 3]);
  expect(remember(orders, old)).toBe(orders);
});

test('members that know the same orders remember the same ones, however many there are', () => {
  const all = Array.from({ length: ordersLimit + 5 }, (_, index) =>
    orderOf(index + 1, { to: { role: `${index}` } }),
  );
  const numbers = (orders: readonly Order[]) =>
    orders.reduce<readonly Order[]>(remember, []).map(({ number }) => number);
  expect(numbers(all)).toEqual(numbers(all.toReversed()));
});

test('an impossible number does not count, but a member that was away catches up', () => {
  expect(admit(5, Number.MAX_SAFE_INTEGER)).toEqual({ isAdmitted: false, highest: 1_000_005 });
  expect(admit(5, 900_000)).toEqual({ isAdmitted: true, highest: 900_000 });
});
