import { expect, test } from 'vitest';
import { goText } from '../../src/format/go-text.js';

test.each([
  ['text', [0x61, 0xc3, 0xbc, 0xf0, 0x9f, 0x98, 0x80], 'aü😀'],
  ['no bytes', [], ''],
  ['an invalid byte', [0x61, 0xff, 0x62], 'a\ufffdb'],
  ['an incomplete character', [0x61, 0xe2, 0x82, 0x62], 'a\ufffd\ufffdb'],
  ['an incomplete character at the end', [0xf0, 0x9f, 0x98], '\ufffd\ufffd\ufffd'],
  ['half of a surrogate pair', [0xed, 0xa0, 0x80], '\ufffd\ufffd\ufffd'],
  ['a character with too many bytes', [0xc0, 0xaf], '\ufffd\ufffd'],
  ['a continuation without its first byte', [0xc3, 0xbc, 0xbc], 'ü\ufffd'],
])('goText decodes %s', (_what, bytes, shown) => {
  expect(goText(Uint8Array.from(bytes))).toBe(shown);
});
