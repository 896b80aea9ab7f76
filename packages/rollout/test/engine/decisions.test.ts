import { expect, test } from 'vitest';
import { decide } from '../../src/coordinator/plan.js';
import { type Lease, leaseAfter, leaseTtlMs } from '../../src/protocol/lease.js';
import type { NodeState } from '../../src/protocol/progress.js';
import { admit, remember, type Spec, specsLimit, writeSpec } from '../../src/protocol/spec.js';

const limits = { canary: 1, batch: 2, maxFailures: 0, undoes: true };

/** Nodes a, b, c … in these states. */
const nodes = (...states: readonly NodeState[]) =>
  states.map((state, index) => ({
    name: String.fromCharCode(97 + index),
    state,
    isUnavailable: false,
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

test('a node that had the previous version is no canary', () => {
  expect(decide(limits, nodes('unchanged', 'waiting', 'waiting'))).toEqual({
    type: 'apply',
    nodes: ['b'],
  });
});

test('nodes that are unavailable for another reason count in the batch', () => {
  const [a, b, c] = nodes('done', 'waiting', 'waiting');
  const all = [{ ...a, isConfirmed: true, isUnavailable: true }, b, c] as ReturnType<typeof nodes>;
  expect(decide(limits, all)).toEqual({ type: 'apply', nodes: ['b'] });
});

test('a node that ends an earlier change holds up only the end', () => {
  const late = { name: 'z', state: 'preparing', isUnavailable: true, isConfirmed: false } as const;

  expect(decide(limits, [...nodes('waiting'), late])).toEqual({ type: 'apply', nodes: ['a'] });
  expect(decide(limits, [...nodes('done'), late])).toEqual({ type: 'apply', nodes: [] });
});

test('a failed canary ends the rollout, even if failures are allowed', () => {
  expect(decide({ ...limits, maxFailures: 5 }, nodes('failed', 'waiting'))).toEqual({
    type: 'end',
    result: 'failed',
  });
});

test('with too many failures, the changed nodes roll back', () => {
  expect(decide(limits, nodes('done', 'failed', 'waiting'))).toEqual({
    type: 'undo',
    nodes: ['a'],
  });
  expect(decide(limits, nodes('undone', 'failed', 'waiting'))).toEqual({
    type: 'end',
    result: 'failed',
  });
});

/** Takes the lease, one second after another. */
function take(lease: Lease, request: object, second = 0) {
  const message = {
    rollout: 'one',
    coordinator: 'ops',
    isReconcile: false,
    seq: 1,
    fencingToken: 'free',
    ...request,
  };
  return leaseAfter(lease, message, { nowMs: second * 1_000, newToken: `token ${second}` });
}

test('only the current token takes a lease, so that recorded messages do nothing', () => {
  const { holdsLease, lease } = take({ fencingToken: 'free' }, {});
  expect(holdsLease).toBe(true);
  expect(take(lease, {}, 1).holdsLease).toBe(false);
  expect(take(lease, { seq: 2 }, 1).holdsLease).toBe(true);
  expect(take(lease, { rollout: 'two', fencingToken: lease.fencingToken }, 1).holdsLease).toBe(
    false,
  );
  expect(take(lease, { rollout: 'two' }, 1 + leaseTtlMs / 1_000).holdsLease).toBe(false);
});

test('a spec takes the lease of a reconciliation, but no reconciliation that of a spec', () => {
  const { lease } = take({ fencingToken: 'free' }, { isReconcile: true });
  const taken = take(lease, { rollout: 'two', fencingToken: lease.fencingToken }, 1);
  expect(taken.holdsLease).toBe(true);
  const request = { rollout: 'three', fencingToken: taken.lease.fencingToken, isReconcile: true };
  expect(take(taken.lease, request, 2).holdsLease).toBe(false);
});

const specOf = (number: number, fields: Partial<Spec> = {}) =>
  writeSpec({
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

test('of the specs for the same targets, the newest is remembered', () => {
  const old = specOf(1);
  const other = specOf(2, { to: { role: 'db' } });
  const specs = remember([old, other], specOf(3));
  expect(specs.map(({ number }) => number)).toEqual([2, 3]);
  expect(remember(specs, old)).toBe(specs);
});

test('members that know the same specs remember the same ones, however many there are', () => {
  const all = Array.from({ length: specsLimit + 5 }, (_, index) =>
    specOf(index + 1, { to: { role: `${index}` } }),
  );
  const numbers = (specs: readonly Spec[]) =>
    specs.reduce<readonly Spec[]>(remember, []).map(({ number }) => number);
  expect(numbers(all)).toEqual(numbers(all.toReversed()));
});

test('an impossible number does not count, but a member that was away catches up', () => {
  expect(admit(5, Number.MAX_SAFE_INTEGER)).toEqual({ isAdmitted: false, highest: 1_000_005 });
  expect(admit(5, 900_000)).toEqual({ isAdmitted: true, highest: 900_000 });
});
