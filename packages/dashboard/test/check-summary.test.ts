import { expect, test } from 'vitest';
import type { Check } from '../src/api/schemas.js';
import { summarizeChecks } from '../src/server/view/check-summary.js';

const check = (minutes: string, figures: Partial<Check> = {}): Check => ({
  name: 'shop',
  state: 'up',
  isFlapping: false,
  lastHour: minutes.padStart(60, '-'),
  ...figures,
});

test('each minute shows whether the check failed on all, some or none of the nodes that ran it', () => {
  const summary = summarizeChecks([check('11000'), check('-110-')]);

  expect(summary?.lastHour).toBe('11~00'.padStart(60, '-'));
});

test('availability is the mean and response time the median across reporting nodes', () => {
  const summary = summarizeChecks([
    check('', { day: 1, responseMs: 900 }),
    check('', { day: 0.5, responseMs: 8 }),
    check('', { responseMs: 10 }),
  ]);

  expect(summary).toMatchObject({ day: 0.75, week: undefined, responseMs: 10 });
});
