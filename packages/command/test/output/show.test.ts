import { expect, test } from 'vitest';
import { showText, showValue } from '../../src/output/output.js';

test('control characters in a value are escaped', () => {
  expect(showValue('x\ty\nz\x1b[2J\u009b|"\\ä')).toBe('x\\ty\\nz\\x1b[2J\\u009b|"\\ä');
});

test('characters that change the text direction are escaped', () => {
  expect(showValue('web\u202e1-bal')).toBe('web\\u202e1-bal');
  expect(showText('\u200fa\u2066b\u2069')).toBe('\\u200fa\\u2066b\\u2069');
});

test('text keeps its newlines and tabs', () => {
  expect(showText('2 errors:\n\t* a\x1b[2J\r\n')).toBe('2 errors:\n\t* a\\x1b[2J\\r\n');
});
