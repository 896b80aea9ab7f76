import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Suspicion, suspicionTimeoutMs } from '../../src/swim/suspicion.js';

const bounds = { minMs: 2_000, maxMs: 30_000, confirmationsWanted: 3 };

describe('the time that a suspect has left', () => {
  test.each([
    [0, 0, 30_000],
    [1, 2_000, 14_000],
    [2, 3_000, 4_810],
    [3, 4_000, -2_000],
  ])('with %i confirmations after %i ms is %i ms', (confirmations, elapsedMs, leftMs) => {
    expect(suspicionTimeoutMs(bounds, confirmations) - elapsedMs).toBe(leftMs);
  });

  test('is the minimum if no confirmations are required', () => {
    expect(suspicionTimeoutMs({ ...bounds, confirmationsWanted: 0 }, 0)).toBe(2_000);
  });

  test('never grows with more confirmations', async () => {
    await fc.assert(
      fc.property(fc.nat(50), (seen) => {
        const more = suspicionTimeoutMs(bounds, seen + 1);
        expect(more).toBeLessThanOrEqual(suspicionTimeoutMs(bounds, seen));
      }),
    );
  });
});

describe('a suspicion', () => {
  test('counts each accuser once, excluding the original one', () => {
    const suspicion = new Suspicion(bounds, 'first', 0);

    expect(suspicion.confirm('first')).toBe(false);
    expect(suspicion.confirm('second')).toBe(true);
    expect(suspicion.confirm('second')).toBe(false);
    expect(suspicion.confirmations).toBe(1);
  });

  test('accepts no more confirmations than required', () => {
    const suspicion = new Suspicion(bounds, 'first', 0);
    for (const accuser of 'abc') expect(suspicion.confirm(accuser)).toBe(true);

    expect(suspicion.confirm('d')).toBe(false);
    expect(suspicion.confirmations).toBe(3);
  });

  test('expires earlier with each confirmation, and later after a stall', () => {
    const suspicion = new Suspicion(bounds, 'first', 0);
    expect(suspicion.endMs).toBe(30_000);

    suspicion.confirm('second');
    expect(suspicion.endMs).toBe(16_000);

    suspicion.extend(500);
    expect(suspicion.endMs).toBe(16_500);
  });
});
