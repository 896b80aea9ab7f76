import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CopyOnWriteMap } from '../../src/swim/copy-on-write-map.js';

test('a map and its copies behave like separate maps', async () => {
  const step = fc.record({
    map: fc.nat(3),
    key: fc.constantFrom(...'abc'),
    does: fc.constantFrom('set', 'delete', 'copy'),
  });
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const maps = [new CopyOnWriteMap<string, { at: number }>()];
      const models = [new Map<string, { at: number }>()];
      for (const [at, { map: index, key, does }] of steps.entries()) {
        const which = index % maps.length;
        const map = maps[which] as CopyOnWriteMap<string, { at: number }>;
        const model = models[which] as Map<string, { at: number }>;
        if (does === 'copy') {
          maps.push(map.copy());
          models.push(new Map(model));
        } else if (does === 'delete') {
          map.delete(key);
          model.delete(key);
        } else {
          const value = { at };
          map.set(key, value);
          model.set(key, value);
        }
      }

      for (const [index, map] of maps.entries()) {
        const model = models[index] as Map<string, { at: number }>;
        expect(map.size).toBe(model.size);
        expect(new Set(map.values())).toEqual(new Set(model.values()));
        for (const key of 'abc') expect(map.get(key)).toBe(model.get(key));
      }
    }),
  );
});
