import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { DecodeError } from '../../src/wire/decode-error.js';
import { MsgpackReader } from '../../src/wire/msgpack-reader.js';
import { MsgpackWriter } from '../../src/wire/msgpack-writer.js';
import { ObjectScanner } from '../../src/wire/object-scanner.js';
import { cpuRatio } from '../cpu-time.js';
import { fromHex, toHex } from './vectors.js';

const maxBytes = 2 ** 20;

/**
 * Splits `bytes` at the offsets in `cuts`, feeds the chunks to a scanner and returns the objects
 * that it finds.
 */
function scan(bytes: Uint8Array, cuts: readonly number[]): string[] {
  const scanner = new ObjectScanner(maxBytes);
  const objects: string[] = [];
  const ends = [...new Set([...cuts.filter((cut) => cut < bytes.length), bytes.length])].sort(
    (a, b) => a - b,
  );
  let from = 0;
  for (const to of ends) {
    scanner.push(bytes.slice(from, to));
    from = to;
    for (let object = scanner.next(); object; object = scanner.next()) objects.push(toHex(object));
  }
  return objects;
}

const everyKind = [
  '00',
  'ff',
  'c0',
  'c2',
  'a0',
  'a3616263',
  'd903616263',
  'da0003616263',
  'db00000003616263',
  'c403010203',
  'c50003010203',
  'c600000003010203',
  'c70301aabbcc',
  'c8000301aabbcc',
  'c90000000301aabbcc',
  'd401aa',
  'd501aabb',
  'd601aabbccdd',
  `d701${'aa'.repeat(8)}`,
  `d801${'aa'.repeat(16)}`,
  'ca3f800000',
  'cb3ff0000000000000',
  'cc80',
  'cd8000',
  'ce80000000',
  `cf${'80'.repeat(8)}`,
  'd080',
  'd18000',
  'd280000000',
  `d3${'80'.repeat(8)}`,
  '80',
  '90',
  '81a16193010203',
  'dc00029190c0',
  'dd0000000101',
  'de0001a16181a16201',
  'df0000000101c3',
];

describe('an object scanner', () => {
  test.each(everyKind)('agrees with the reader on where %s ends', (hex) => {
    const bytes = fromHex(`${hex}07`);
    const reader = new MsgpackReader(bytes);
    reader.skip();

    expect(reader.offset).toBe(hex.length / 2);
    expect(scan(bytes, [])).toEqual([hex, '07']);
  });

  test('returns the same objects however the input is chunked', async () => {
    const objects = fc.array(fc.constantFrom(...everyKind), { maxLength: 40 });
    await fc.assert(
      fc.property(objects, fc.array(fc.nat(300)), (hexes, cuts) => {
        expect(scan(fromHex(hexes.join('')), cuts)).toEqual(hexes);
      }),
    );
  });

  test('accepts input one byte at a time', () => {
    const all = everyKind.join('');

    expect(
      scan(
        fromHex(all),
        Array.from(all, (_, at) => at),
      ),
    ).toEqual(everyKind);
  });

  test('returns views that stay valid', () => {
    const scanner = new ObjectScanner(maxBytes);
    const given: Uint8Array[] = [];
    for (let round = 0; round < 200; round += 1) {
      const object = new MsgpackWriter().text(`object ${round}`.repeat(20)).finish();
      scanner.push(object.slice(0, 100));
      scanner.push(object.slice(100));
      given.push(scanner.next() as Uint8Array);
    }

    expect(given.map((object) => new MsgpackReader(object).text())).toEqual(
      given.map((_, round) => `object ${round}`.repeat(20)),
    );
  });

  test('returns raw bytes between objects', () => {
    const scanner = new ObjectScanner(maxBytes);
    scanner.push(fromHex('8001'));

    expect(toHex(scanner.next() as Uint8Array)).toBe('80');
    expect(scanner.take(3)).toBeUndefined();
    scanner.push(fromHex('020391'));
    expect(toHex(scanner.take(3) as Uint8Array)).toBe('010203');
    expect(scanner.next()).toBeUndefined();
    expect(scanner.pending).toBe(1);
    scanner.push(fromHex('c0'));
    expect(toHex(scanner.next() as Uint8Array)).toBe('91c0');
  });

  test.each([
    ['an object over the limit', 'c600000400', 'TOO_LARGE'],
    ['a map of more entries than the limit has bytes', 'df00000200', 'TOO_LARGE'],
    [
      'values that together pass the limit',
      `9a${'c47e'.padEnd(256, '00').repeat(8)}c47e`,
      'TOO_LARGE',
    ],
    ['what begins no value', 'c1', 'BAD_BODY'],
  ])('refuses %s as soon as its header has arrived', (_what, hex, code) => {
    const scanner = new ObjectScanner(1_000);
    scanner.push(fromHex(hex));

    expect(() => scanner.next()).toThrow(expect.objectContaining({ code }));
  });

  test('accepts an object of exactly the limit', () => {
    const scanner = new ObjectScanner(1_000);
    scanner.push(fromHex(`c503e5${'00'.repeat(997)}`));

    expect(scanner.next()).toHaveLength(1_000);
  });

  test('takes time linear in the number of bytes', async () => {
    const scan = (bytes: number) => {
      const scanner = new ObjectScanner(2 ** 24);
      const object = new MsgpackWriter().arrayHeader(bytes).finish();
      scanner.push(object);
      scanner.next();
      for (let byte = 0; byte < bytes; byte += 1) {
        scanner.push(Uint8Array.of(1));
        scanner.next();
      }
    };

    const ratio = await cpuRatio(
      () => scan(200_000),
      () => Array.from({ length: 50 }, () => scan(4_000)),
    );

    expect(ratio).toBeLessThan(5);
  });

  test('needs little more memory than the bytes that have arrived', () => {
    setFlagsFromString('--expose-gc');
    const collectGarbage: () => void = runInNewContext('gc');
    // With changed flags, the threads of later test files could not use Node's code cache.
    setFlagsFromString('--no-expose-gc');
    const scanner = new ObjectScanner(2 ** 20);
    scanner.push(fromHex('c6000f0000'));
    scanner.next();
    collectGarbage();
    const before = process.memoryUsage();

    for (let byte = 0; byte < 200_000; byte += 1) scanner.push(Uint8Array.of(1));

    collectGarbage();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    expect(heapUsed + arrayBuffers - before.heapUsed - before.arrayBuffers).toBeLessThan(2 ** 21);
    expect(scanner.pending).toBe(200_005);
  });

  test('returns objects or throws a DecodeError for arbitrary bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), fc.array(fc.nat(300)), (bytes, cuts) => {
        try {
          scan(bytes, cuts);
        } catch (error) {
          expect(error).toBeInstanceOf(DecodeError);
        }
      }),
      { numRuns: 1_000 },
    );
  });
});
