import type { Asker } from '@tserf/client';
import { expect, test } from 'vitest';
import { checkClock } from '../../src/status/clock-check.js';

/** Checks against the peers `n0`, `n1`, …, whose clocks are ahead by these numbers of days. */
function check(days: readonly (number | 'silent')[], warning: string | undefined) {
  const peers = days.map((_, index) => `n${index}`);
  async function* ask(_query: unknown, _input: unknown, { nodes }: { nodes: string[] }) {
    for (const from of nodes) {
      const ahead = days[peers.indexOf(from)];
      if (typeof ahead === 'number')
        yield { from, status: 'ok', output: Date.now() + ahead * 86_400_000 };
    }
  }
  return checkClock(ask as Asker['ask'], peers, warning);
}

test('a node blames its own clock if it is outvoted', async () => {
  expect(await check([-40, -40], undefined)).toMatch(/^its clock is 40 days ahead of n0, n1 \(/);
});

test('a node does not blame itself for the clock of a peer', async () => {
  expect(await check([40, 0], 'earlier')).toBeUndefined();
});

test('without a majority, a node says that it cannot tell', async () => {
  for (const days of [[40], [40, -3], [40, 40, 0]])
    expect(await check(days, 'earlier')).toMatch(/40 days behind n0.*cannot tell/);
});

test('silence does not resolve the warning', async () => {
  expect(await check(['silent'], 'earlier')).toBe('earlier');
});
