import { TestHandler } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import uptime from '../../src/uptime/index.js';
import { ThresholdMonitor, thresholdsOf, thresholdsSchema } from '../../src/uptime/thresholds.js';

/**
 * Measures these percentages in turn against a 90% threshold. Returns one character for each: `!`
 * for a warning, and `.` otherwise.
 */
async function warningsFor(percentages: readonly number[]): Promise<string> {
  let result = '';
  const monitor = new ThresholdMonitor({
    warn(_, message) {
      result += message === undefined ? '.' : '!';
    },
  });
  for (const used of percentages) {
    const measure = async () => ({ used, total: 100 });
    await monitor.update([{ name: 'memory', label: 'memory', percent: 90, measure }]);
  }
  return result;
}

test.each([
  ['a short peak does not warn', [50, 95, 95, 89, 95], '.....'],
  ['the third measurement in a row warns', [50, 90, 90, 90], '...!'],
  ['the first measurement of all decides at once', [95], '!'],
  ['usage near the threshold warns once', [90, 89, 90, 88, 87, 89], '!!!!..'],
])('%s', async (_, percentages, expected) => {
  expect(await warningsFor(percentages)).toBe(expected);
});

test('each disk has its own warning', () => {
  const disk = { '/': '90%', '/var/lib': '80 %', '/var-lib': '70%' };

  expect(thresholdsOf(thresholdsSchema.parse({ disk }), '/')).toMatchObject([
    { name: 'disk', percent: 90 },
    { name: 'disk-var-lib', percent: 80 },
    { name: 'disk-var-lib-3', percent: 70 },
  ]);
});

test('thresholds warn without taking anything down, until they are removed', async () => {
  const thresholds = { disk: { '/': '100%', '/no/such/dir': '90%' }, memory: '0.01%' };
  await using handler = await TestHandler.start(uptime, { options: { thresholds } });

  await expect
    .poll(() => handler.warnings.map(({ name }) => name).join())
    .toMatch(/disk-no-such-dir,memory$/);
  expect(handler.member('self').tags).toEqual({});
  expect(handler.warnings.slice(-2)).toMatchObject([
    { message: expect.stringContaining('cannot measure the disk containing /no/such/dir') },
    { message: expect.stringMatching(/^memory is \d+ % full; the threshold is 0.01 %$/) },
  ]);
  expect(handler.services).toEqual([]);

  await handler.reconfigure({});
  expect(handler.warnings).toEqual([]);
});

test.each([90, '90', '0%', '101%'])('%j is not a threshold', async (disk) => {
  await expect(
    TestHandler.start(uptime, { options: { thresholds: { disk: disk as string } } }),
  ).rejects.toThrow('must be a percentage, such as 90%');
});
