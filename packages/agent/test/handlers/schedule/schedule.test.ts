import { expect, test } from 'vitest';
import { parseSchedule, type Schedule } from '../../../src/handlers/schedule/schedule.js';

const cron = (expression: string, timezone = 'UTC') =>
  parseSchedule({ type: 'cron', expression, timezone });
const iso = (ms: number) => new Date(ms).toISOString().replace(':00.000Z', 'Z');

function timesAfter(schedule: Schedule, start: string, count: number): string[] {
  let ms = Date.parse(start);
  return Array.from({ length: count }, () => {
    const before = ms;
    ms = schedule.next(ms);
    // `latest` must agree with `next`.
    expect([schedule.latest(ms), schedule.latest(ms + 1_500)].map(iso)).toEqual([iso(ms), iso(ms)]);
    expect(schedule.latest(ms - 1)).toBeLessThanOrEqual(before);
    return iso(ms);
  });
}

test('an interval is aligned to the clock, not to the start of the agent', async () => {
  const schedule = await parseSchedule({ type: 'every', intervalMs: 300_000 });

  expect(timesAfter(schedule, '2030-01-01T10:03:17Z', 2)).toEqual([
    '2030-01-01T10:05Z',
    '2030-01-01T10:10Z',
  ]);
});

test('a cron expression can use day names', async () => {
  expect(timesAfter(await cron('30 3 * * mon-fri'), '2030-01-04T00:00Z', 2)).toEqual([
    '2030-01-04T03:30Z',
    '2030-01-07T03:30Z',
  ]);
});

test.each([
  ['skipped', '2030-03-30T12:00Z', ['2030-03-31T01:00Z', '2030-04-01T00:30Z']],
  ['repeated', '2030-10-26T12:00Z', ['2030-10-27T00:30Z', '2030-10-28T01:30Z']],
])(
  'a time of day that is %s because of daylight saving time runs once',
  async (_, start, times) => {
    expect(timesAfter(await cron('30 2 * * *', 'Europe/Berlin'), start, 2)).toEqual(times);
  },
);

test.each([
  ['61 * * * *', 'UTC', 'cron', 'Invalid value for minute: 61 (example: '],
  ['5m', 'UTC', 'cron', 'five'],
  ['0 0 30 2 *', 'UTC', 'cron', 'does not match any future date'],
  ['2099-01-01T00:00:00', 'UTC', 'cron', 'is not a cron expression'],
  ['@daily', 'Berlin', 'timezone', "unknown time zone 'Berlin'"],
])('%s in %s is refused', async (expression, timezone, key, reason) => {
  await expect(cron(expression, timezone)).rejects.toMatchObject({
    key,
    message: expect.stringContaining(reason),
  });
});
