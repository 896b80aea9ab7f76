import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { DecodeError } from '../../src/wire/decode-error.js';
import { FieldNames, MsgpackReader } from '../../src/wire/msgpack-reader.js';
import { MsgpackWriter } from '../../src/wire/msgpack-writer.js';
import { fromHex, toHex } from './vectors.js';

const written = (write: (writer: MsgpackWriter) => unknown) => {
  const writer = new MsgpackWriter(8);
  write(writer);
  return toHex(writer.finish());
};
const reader = (hex: string) => new MsgpackReader(fromHex(hex));
const codeOf = (work: () => unknown) => {
  try {
    return work();
  } catch (error) {
    if (error instanceof DecodeError) return error.code;
    throw error;
  }
};

describe('encoding', () => {
  test.each([
    [0, '00'],
    [127, '7f'],
    [128, 'cc80'],
    [255, 'ccff'],
    [256, 'cd0100'],
    [65_535, 'cdffff'],
    [65_536, 'ce00010000'],
    [2 ** 32 - 1, 'ceffffffff'],
    [2 ** 32, 'cf0000000100000000'],
    [Number.MAX_SAFE_INTEGER, 'cf001fffffffffffff'],
  ])('the unsigned integer %s is written in its shortest form', (value, hex) => {
    expect(written((writer) => writer.uint(value))).toBe(hex);
  });

  test.each([
    [127, '7f'],
    [128, 'd10080'],
    [32_767, 'd17fff'],
    [32_768, 'd200008000'],
    [2_000_000_000, 'd277359400'],
    [3_200_000_000, 'd300000000bebc2000'],
    [-1, 'ff'],
    [-32, 'e0'],
    [-33, 'd0df'],
    [-129, 'd1ff7f'],
    [-32_769, 'd2ffff7fff'],
    [-(2 ** 31) - 1, 'd3ffffffff7fffffff'],
  ])('the signed integer %s is written with the same width as in Go', (value, hex) => {
    expect(written((writer) => writer.int(value))).toBe(hex);
  });

  test.each([
    [0, 'a0'],
    [31, 'bf'],
    [32, 'da0020'],
    [255, 'da00ff'],
    [65_535, 'daffff'],
    [65_536, 'db00010000'],
  ] as const)('text and bytes of length %i start with %s', (length, header) => {
    const text = written((writer) => writer.text('a'.repeat(length)));
    const bytes = written((writer) => writer.bytes(new Uint8Array(length)));

    expect(text).toBe(header + '61'.repeat(length));
    expect(bytes).toBe(header + '00'.repeat(length));
  });

  test('absent bytes are nil, and empty ones are not', () => {
    expect(written((writer) => writer.bytes(undefined))).toBe('c0');
    expect(written((writer) => writer.bytes(new Uint8Array(0)))).toBe('a0');
  });

  test('floats always have eight bytes', () => {
    expect(written((writer) => writer.float64(0))).toBe('cb0000000000000000');
    expect(written((writer) => writer.float64(1.5))).toBe('cb3ff8000000000000');
  });

  test('the length of non-ASCII text is its UTF-8 byte count', () => {
    expect(written((writer) => writer.text('é'))).toBe('a2c3a9');
    expect(written((writer) => writer.text('ü'.repeat(16)))).toBe(`da0020${'c3bc'.repeat(16)}`);
  });

  test.each([-1, 1.5, Number.NaN, 2 ** 53])(
    '%s as an unsigned integer throws a RangeError',
    (value) => {
      expect(() => new MsgpackWriter().uint(value)).toThrow(RangeError);
    },
  );

  test('a writer is empty after finish, and small results are not overwritten', () => {
    const writer = new MsgpackWriter();

    const first = writer.text('first').finish();
    const second = writer.text('other').finish();

    expect(toHex(first)).toBe('a56669727374');
    expect(toHex(second)).toBe('a56f74686572');
    expect(writer.length).toBe(0);
  });
});

describe('decoding', () => {
  test.each([
    ['05'],
    ['cc05'],
    ['cd0005'],
    ['ce00000005'],
    ['cf0000000000000005'],
    ['d005'],
    ['d10005'],
    ['d200000005'],
    ['d30000000000000005'],
  ])('%s can be read as the integer 5 and as a float', (hex) => {
    expect(reader(hex).uint(5)).toBe(5);
    expect(reader(hex).int()).toBe(5);
    expect(reader(hex).float()).toBe(5);
  });

  test('integers outside ±2^53 lose precision, and are rejected where that matters', () => {
    expect(reader('cf8000000000000005').integer()).toBe(2 ** 63);
    expect(reader('d38000000000000000').integer()).toBe(-(2 ** 63));
    expect(reader('cf001fffffffffffff').integer()).toBe(Number.MAX_SAFE_INTEGER);
    expect(codeOf(() => reader('cf0020000000000000').int())).toBe('OUT_OF_RANGE');
  });

  test.each([
    ['a26869'],
    ['d9026869'],
    ['da00026869'],
    ['db000000026869'],
    ['c4026869'],
    ['c500026869'],
    ['c6000000026869'],
  ])('%s can be read as text and as bytes', (hex) => {
    expect(reader(hex).text()).toBe('hi');
    expect(reader(hex).bytes()).toEqual(fromHex('6869'));
  });

  test('bytes may be an array of small integers', () => {
    expect(reader('93017fcc80').bytes()).toEqual(fromHex('017f80'));
    expect(codeOf(() => reader('91cd0100').bytes())).toBe('OUT_OF_RANGE');
  });

  test('nil reads as the zero value of any type', () => {
    const nil = () => reader('c0');

    expect(nil().uint(9)).toBe(0);
    expect(nil().text()).toBe('');
    expect(nil().bytes()).toBeUndefined();
    expect(nil().bool()).toBe(false);
    expect(nil().float()).toBe(0);
    expect(nil().mapHeader()).toBe(0);
    expect(nil().arrayHeader()).toBe(0);
    expect(codeOf(() => nil().key())).toBe('BAD_BODY');
  });

  test.each([
    ['a negative for unsigned', 'ff', 'OUT_OF_RANGE'],
    ['too large', '06', 'OUT_OF_RANGE'],
    ['a float for an integer', 'cb0000000000000000', 'BAD_BODY'],
    ['text for an integer', 'a135', 'BAD_BODY'],
    ['a boolean for an integer', 'c3', 'BAD_BODY'],
    ['a cut integer', 'cd01', 'TRUNCATED'],
    ['nothing', '', 'TRUNCATED'],
  ])('%s is refused', (_what, hex, code) => {
    expect(codeOf(() => reader(hex).uint(5))).toBe(code);
  });

  test('text that is not UTF-8 is refused, or read with a replacement character', () => {
    expect(codeOf(() => reader('a2c328').text())).toBe('BAD_TEXT');
    expect(reader('a2c328').lossyText()).toBe('\ufffd(');
    expect(reader('a4efbbbf61').text()).toBe('\ufeffa');
  });

  test('an array instead of a map has its own error code', () => {
    expect(codeOf(() => reader('90').mapHeader())).toBe('ARRAY_BODY');
    expect(codeOf(() => reader('05').mapHeader())).toBe('BAD_BODY');
  });

  test('a count that is larger than the remaining bytes is refused immediately', () => {
    expect(codeOf(() => reader('ddffffffff').arrayHeader())).toBe('TRUNCATED');
    expect(codeOf(() => reader('dfffffffff').mapHeader())).toBe('TRUNCATED');
    expect(codeOf(() => reader('ddffffffff').skip())).toBe('TRUNCATED');
    expect(codeOf(() => reader('dbffffffff61').text())).toBe('TRUNCATED');
  });

  test('fields are found in any order, with any string type as the key', () => {
    const fields = new FieldNames('A', 'B');
    const map = reader('84a14201c4014102d9014303a14204');

    const found = Array.from({ length: map.mapHeader() }, () => [map.field(fields), map.int()]);

    expect(found).toEqual([
      ['B', 1],
      ['A', 2],
      [undefined, 3],
      ['B', 4],
    ]);
  });

  test('any value can be skipped, however deeply nested', () => {
    const value =
      '84a16193c0c3cb3ff8000000000000a162d70102030405060708 09a163c403010203a164d9016105';
    const skipping = reader(value);

    skipping.skip();

    expect(skipping.uint(9)).toBe(5);
    expect(codeOf(() => reader(`${'91'.repeat(50_000)}c0`).skip())).toBeUndefined();
  });

  test('bytes read from a Buffer are returned as a plain Uint8Array', () => {
    const fromBuffer = new MsgpackReader(Buffer.from('a3010203', 'hex'));

    expect(Object.getPrototypeOf(fromBuffer.bytes())).toBe(Uint8Array.prototype);
  });

  test('short strings with the same cache slot are distinguished', async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ maxLength: 8 }), { maxLength: 200 }), (texts) => {
        const writer = new MsgpackWriter();
        for (const text of texts) writer.text(text);
        const all = new MsgpackReader(writer.finish());

        expect(texts.map(() => all.text())).toEqual(texts);
      }),
    );
  });
});

test('arbitrary bytes yield a value or a DecodeError', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      codeOf(() => new MsgpackReader(bytes).skip());
    }),
    { numRuns: 2_000 },
  );
});
