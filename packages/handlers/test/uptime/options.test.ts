import { expect, test } from 'vitest';
import { optionsSchema } from '../../src/uptime/options.js';

test('there can be as many checks as a plugin can have services', () => {
  const withChecks = (length: number) => ({
    checks: Object.fromEntries(Array.from({ length }, (_, index) => [`check-${index}`, 'true'])),
  });

  expect(optionsSchema.safeParse(withChecks(1_000)).success).toBe(true);
  expect(() => optionsSchema.parse(withChecks(1_001))).toThrow('at most 1000 checks');
});
