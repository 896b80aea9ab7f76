import { expect, test } from 'vitest';
import { warningLimit } from '../../src/status/inventory/protocol.js';
import { publishedWarnings } from '../../src/status/published-warnings.js';

const none = { warnings: [], atMs: Number.NEGATIVE_INFINITY };
const disk = (message: string) => ({ name: 'disk', message });

test('a warning is resolved at once, a new one waits a little, and a changed message longer', () => {
  const first = publishedWarnings(none, [disk('91 %')], 0);

  const resolved = publishedWarnings(first, [], 1);
  expect(resolved.warnings).toEqual([]);
  expect(publishedWarnings(resolved, [disk('91 %')], 5_000)).toBe(resolved);
  expect(publishedWarnings(resolved, [disk('91 %')], 5_001).warnings).toEqual([disk('91 %')]);
  expect(publishedWarnings(first, [disk('92 %')], 29_000)).toBe(first);
  expect(publishedWarnings(first, [disk('92 %')], 30_000).warnings).toEqual([disk('92 %')]);
});

test('warnings beyond the limit are summarized, and displace no earlier one', () => {
  const many = Array.from({ length: 100 }, (_, index) => ({ name: `a${index}`, message: 'old' }));
  const first = publishedWarnings(none, [disk('full')], 0);

  const { warnings } = publishedWarnings(first, [...many, disk('full')], 5_000);

  expect(warnings).toHaveLength(warningLimit);
  expect(warnings.slice(-2)).toEqual([
    disk('full'),
    { name: 'other-warnings', message: expect.stringContaining('a34 and 65 more') },
  ]);
});

test('warnings with the same name are numbered, without the secrets in their URLs', () => {
  const current = [disk('no "postgres://ada:p/w@db/app"'), disk('https://s3/a?key=abc: 403')];

  expect(publishedWarnings(none, current, 0).warnings).toEqual([
    disk('no "postgres://db/app"'),
    { name: 'disk.2', message: 'https://s3/a?key=…: 403' },
  ]);
});
