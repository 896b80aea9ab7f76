import { describe, expect, test } from 'vitest';
import { readCorpus } from './corpus.js';
import { fuzz } from './fuzz.js';
import { targets } from './targets.js';

const corpus = readCorpus();

describe.each([
  { inputs: 500, tags: [] },
  { inputs: 5_000, tags: ['nightly'] },
])('$inputs inputs', ({ inputs, tags }) => {
  test.each(targets.map((target) => [target.name, target] as const))(
    '%s: corrupt and random input neither throws nor blocks, and leaves the node intact',
    { tags },
    async (name, target) => {
      const { finding } = await fuzz(target, {
        seed: 1,
        inputs,
        corpus: corpus.get(name) ?? [],
      });

      // If this fails, run `npm run fuzz -- --target=NAME --seed=1` to save the failing input.
      expect(finding?.problem).toBeUndefined();
    },
  );
});
