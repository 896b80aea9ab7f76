import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { readAtMost } from '../../src/common/read-at-most.js';
import { decodeText } from '../../src/common/text.js';

const utf16 = (text: string) => Buffer.from(text, 'utf16le');
const latin1 = (text: string) => Buffer.from(text, 'latin1');

test('a text is the same in UTF-8, and in any encoding with a byte order mark', async () => {
  const texts = fc.string({ unit: 'grapheme' }).filter((text) => !/[\0\ufffd\ufeff]/.test(text));
  await fc.assert(
    fc.property(texts, (line) => {
      // Without a line break, a last letter in Gurmukhi would look like appended UTF-8.
      const text = `${line}\n`;
      const marked = `\ufeff${text}`;
      for (const bytes of [
        Buffer.from(text),
        Buffer.from(marked),
        utf16(marked),
        utf16(marked).swap16(),
      ])
        expect(decodeText(bytes)).toBe(text);
    }),
  );
});

test.each([
  ['Latin-1', latin1('a.log\nRechnung #3 Müller'), 'line 2 is not UTF-8'],
  ['appended UTF-16', Buffer.concat([latin1('# logs\n*.log\n'), utf16('a\r\n')]), 'line 3 has NUL'],
  ['UTF-16 appended to a comment', Buffer.concat([latin1('# logs'), utf16('a')]), 'line 1 has NUL'],
  ...['ab\r\n', 'abc\n', 'ab\n', 'ab\r\ncd'].map((rest): [string, Buffer, string] => [
    `UTF-16 and then ${JSON.stringify(rest)}`,
    Buffer.concat([utf16('\ufeff.env\r\n# '), latin1(rest)]),
    'line 2 is not in UTF-16',
  ]),
])('%s is refused, with its line', (_, bytes, message) => {
  expect(() => decodeText(bytes, 'all-but-comments')).toThrow(message);
});

test('an odd byte in a comment matters only in a format without comments', () => {
  expect(decodeText(latin1('# Zürich'), 'all-but-comments')).toBe('# Z\ufffdrich');
  expect(() => decodeText(latin1('# Zürich'))).toThrow('line 1 is not UTF-8');
});

test('a stream is read only up to its limit', async () => {
  async function* chunks(count: number) {
    for (let index = 0; index < count; index += 1) yield Buffer.from('ab');
  }

  expect(await readAtMost(chunks(2), 4)).toEqual(Buffer.from('abab'));
  expect(await readAtMost(chunks(Number.POSITIVE_INFINITY), 4)).toBeUndefined();
});
