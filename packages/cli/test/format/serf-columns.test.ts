import { expect, test } from 'vitest';
import { formatColumns, trimSpace } from '../../src/format/serf-columns.js';

test('all fields except the last are padded and followed by two spaces', () => {
  const lines = ['n1|127.0.0.1:28946|alive|role=web', 'node-3|127.0.0.1:2|failed|'];

  expect(formatColumns(lines)).toBe(
    'n1      127.0.0.1:28946  alive   role=web\nnode-3  127.0.0.1:2      failed  ',
  );
});

test('a huge field does not widen its column', () => {
  expect(formatColumns(['a|1', `${'x'.repeat(5_000)}|2`])).toMatch(/^a {2}1\nx+ {2}2$/);
});

test('the width is in code points, not in bytes, UTF-16 units or cells', () => {
  expect(formatColumns(['ä|x', '😀😀|x', 'abc|x'])).toBe('ä    x\n😀😀   x\nabc  x');
});

test('a "|" inside a value splits it, and the parts are trimmed', () => {
  expect(formatColumns(['n1|p=x| y ', 'n2|role=web'])).toBe('n1  p=x       y\nn2  role=web');
});

test('lines may have different numbers of fields', () => {
  expect(formatColumns(['a', 'b|c|d', ''])).toBe('a\nb  c  d\n');
  expect(formatColumns([])).toBe('');
});

test('whitespace is defined as in Go', () => {
  expect(trimSpace('\u0085\u00a0 \tx y\u3000\r\n')).toBe('x y');
  expect(trimSpace('\ufeffx')).toBe('\ufeffx');
});
