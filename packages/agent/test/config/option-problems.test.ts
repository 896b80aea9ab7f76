import { expect, test } from 'vitest';
import { z } from 'zod';
import { optionProblems } from '../../src/config/option-problems.js';

test('a misspelled optional key gets a suggestion at any depth', () => {
  const file = z.strictObject({ max_age: z.string().optional() }).transform((each) => each);
  const schema = z.strictObject({ backups: z.record(z.string(), z.array(file)).default({}) });
  const given = { backups: { db: [{ maxage: '1h' }] } };

  expect(optionProblems(schema.safeParse(given).error?.issues ?? [], schema, given)).toEqual([
    {
      message: "unknown key, did you mean 'max_age'?",
      path: ['backups', 'db', '0', 'maxage'],
      code: 'BAD_FILE',
    },
  ]);
});
