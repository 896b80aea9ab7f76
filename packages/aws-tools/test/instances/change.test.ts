import { expect, test } from 'vitest';
import { consoleOutput } from '../../src/instances/change.js';
import { fakeAws, refusal } from '../fake-aws.js';

test('reads the latest console output, and falls back to the buffered output', async () => {
  const newer = fakeAws({
    GetConsoleOutput: ({ Latest }) => ({ Output: btoa(Latest ? 'latest' : 'saved') }),
  });
  const older = fakeAws({
    GetConsoleOutput({ Latest }) {
      if (Latest) throw refusal('UnsupportedOperation');
      return { Output: btoa('saved') };
    },
  });

  expect(await consoleOutput(newer, { id: 'i-1' })).toBe('latest');
  expect(await consoleOutput(older, { id: 'i-1' })).toBe('saved');
});
