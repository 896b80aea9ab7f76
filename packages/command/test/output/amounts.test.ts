import { expect, test } from 'vitest';
import { showBytes, showCount } from '../../src/output/amounts.js';

test.each([
  [999, '999 bytes'],
  [1_000, '1.0 kB'],
  [9_960, '10 kB'],
  [999_600, '1.0 MB'],
  [1_400_000_000, '1.4 GB'],
  [2e15, '2000 TB'],
])('%i bytes are shown as %s', (bytes, text) => {
  expect(showBytes(bytes)).toBe(text);
});

test('counts have thousands separators', () => {
  expect(showCount(14_933)).toBe('14,933');
});
