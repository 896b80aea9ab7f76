import { expect, test } from 'vitest';
import { downServices } from '../../../src/node/tags/down-tag.js';

test.each([
  [{}, []],
  [{ down: '' }, []],
  [{ down: 'redis,web' }, ['redis', 'web']],
  [{ down: 'web,redis,web' }, ['redis', 'web']],
  [{ down: `web,,<!channel>,a b,\n,${'x'.repeat(65)}` }, ['web']],
])('%j', (tags, services) => {
  expect(downServices(tags)).toEqual(services);
});

test('the number of services that a member can list is bounded', () => {
  const down = Array.from({ length: 100_000 }, (_, index) => index).join(',');

  expect(downServices({ down })).toHaveLength(256);
});
