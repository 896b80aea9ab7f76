import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Gaps } from '../../src/serf/gaps.js';

test('the gaps are exactly the times that are missing before the latest one', async () => {
  await fc.assert(
    fc.property(fc.nat(10), fc.array(fc.nat(40)), (start, times) => {
      const gaps = new Gaps();
      gaps.skipTo(start);
      const missing = new Set<number>();
      let next = start;
      for (const time of times) {
        for (; next <= time; next += 1) if (next < time) missing.add(next);
        expect(gaps.fill(time, 0)).toBe(missing.delete(time));
      }
      const listed = gaps.all.flatMap(({ from, to }) =>
        Array.from({ length: to - from }, (_, index) => from + index),
      );
      expect(listed).toEqual([...missing]);
    }),
  );
});
