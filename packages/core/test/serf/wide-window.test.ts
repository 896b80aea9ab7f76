import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RecentEvents } from '../../src/serf/recent-events.js';
import { WideWindow } from '../../src/serf/wide-window.js';

test('a message is new exactly once while its time is among the latest 32,768', async () => {
  const time = fc.tuple(fc.constantFrom(0, 16, 32_750, 65_520, 2 ** 52), fc.nat(40));
  await fc.assert(
    fc.property(fc.array(fc.tuple(time, fc.constantFrom(0, 7, 2 ** 32 - 1))), (arrivals) => {
      const window = new WideWindow();
      const seen = new Set<string>();
      let latest = 0;
      for (const [[base, offset], digest] of arrivals) {
        const ltime = base + offset;
        const key = `${ltime} ${digest}`;
        latest = Math.max(latest, ltime);
        const expected = ltime <= latest - 32_768 ? 'old' : seen.has(key) ? 'known' : 'new';
        expect(window.add(ltime, digest)).toBe(expected);
        seen.add(key);
      }
    }),
  );
});

test('messages that share their times are limited, at the cost of the earliest times', () => {
  const window = new WideWindow();
  for (let ltime = 0; ltime < 10; ltime += 1)
    for (let digest = 1; digest <= 8_193; digest += 1) window.add(ltime, digest);

  expect([window.add(1, 1), window.add(2, 2), window.add(9, -1)]).toEqual(['old', 'known', 'full']);
});

test('the recent events come back as they were, and only the latest 8 MiB of them', () => {
  const recent = new RecentEvents();
  const eventAt = (ltime: number) => ({
    name: `é${ltime % 3}`,
    payload: ltime % 2 === 0 ? undefined : new Uint8Array(9_000).fill(ltime),
  });
  for (let ltime = 0; ltime < 4_000; ltime += 1)
    recent.add({ ltime, coalesce: false, ...eventAt(ltime) }, 0);

  const groups = recent.before(3_990, 0);

  expect(groups.length).toBeGreaterThan(1_700);
  expect(groups.length).toBeLessThan(1_900);
  expect([...groups.slice(0, 2), ...groups.slice(-2)]).toEqual(
    [3_990 - groups.length, 3_991 - groups.length, 3_988, 3_989].map((ltime) => ({
      ltime,
      ageMs: 0,
      events: [eventAt(ltime)],
    })),
  );
});
