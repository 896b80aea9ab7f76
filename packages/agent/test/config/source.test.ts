import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { cpuRatio } from '../../../core/test/cpu-time.js';
import { SourceSyntaxError, type SourceValue } from '../../src/config/source-tree.js';
import { readSource } from '../../src/config/yaml-source.js';
import { knownKeys } from '../../src/main/config/decode-settings.js';

const readJson = (text: string) => readSource(text, { isYaml: false, knownKeys });
const readYaml = (text: string) => readSource(text, { isYaml: true, knownKeys });

/** Strips source positions from a value. */
function plain(value: SourceValue): unknown {
  switch (value.type) {
    case 'map':
      return Object.fromEntries(value.entries.map((entry) => [entry.key, plain(entry.value)]));
    case 'list':
      return value.items.map(plain);
    default:
      return value.value;
  }
}

describe('a JSON file', () => {
  test('has the same value as with JSON.parse', async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), fc.constantFrom(0, 1, '\t'), (value, indent) => {
        const text = JSON.stringify(value, undefined, indent);

        const read = plain(readJson(text));

        // Compared as text: `toEqual` distinguishes -0 from 0, JSON does not.
        expect(JSON.stringify(read)).toBe(JSON.stringify(JSON.parse(text)));
      }),
    );
  });

  test('is refused only if JSON.parse refuses it', async () => {
    await fc.assert(
      fc.property(
        fc.jsonValue(),
        fc.nat(),
        fc.constantFrom('', 'x', '"', ',', '}'),
        (value, at, text) => {
          const whole = JSON.stringify(value);
          const cut = at % (whole.length + 1);
          const torn = whole.slice(0, cut) + text + whole.slice(cut + 1);
          try {
            readJson(torn);
          } catch (error) {
            expect(error).toBeInstanceOf(SourceSyntaxError);
            expect(() => JSON.parse(torn)).toThrow();
          }
        },
      ),
    );
  });

  test('ignores anything after its first value', () => {
    expect(plain(readJson('{"bind":"a"} garbage'))).toEqual({ bind: 'a' });
  });

  test('uses the last of two duplicate keys', () => {
    expect(plain(readJson('{"bind":"a","bind":"b"}'))).toEqual({ bind: 'b' });
  });

  test.each([
    ['{"a":1', 'the file ends too early: "}" or "]" is missing', 1, 7],
    ['{\n  "a": "x\n}', 'the closing quote is missing', 2, 10],
    ['{"a" 1}', 'a comma or a colon is missing before this', 1, 6],
    ['{"a":"\\q"}', expect.stringContaining('write \\\\ for a backslash'), 1, 7],
  ])('%j is refused, with its position', (text, message, line, column) => {
    expect(() => readJson(text)).toThrow(
      expect.objectContaining({ message, at: { line, column } }),
    );
  });

  test('has a nesting limit', () => {
    expect(() => readJson('['.repeat(100_000))).toThrow(SourceSyntaxError);
  });
});

describe('a YAML file', () => {
  test('has a position for every value', () => {
    const root = readYaml('bind: a\ntags:\n  role: web\n');

    expect(root).toMatchObject({
      type: 'map',
      entries: [
        {
          key: 'bind',
          at: { line: 1, column: 1 },
          value: { value: 'a', at: { line: 1, column: 7 } },
        },
        {
          key: 'tags',
          at: { line: 2, column: 1 },
          value: { entries: [{ at: { line: 3, column: 3 } }] },
        },
      ],
    });
  });

  test('is YAML 1.2: yes, no and on are strings, 010 is ten', () => {
    expect(plain(readYaml('[yes, no, on, off, 010, true]'))).toEqual([
      'yes',
      'no',
      'on',
      'off',
      10,
      true,
    ]);
  });

  test('keeps the text of a number', () => {
    expect(readYaml('1.10')).toMatchObject({ type: 'scalar', value: 1.1, source: '1.10' });
    expect(readYaml('007')).toMatchObject({ type: 'scalar', value: 7, source: '007' });
  });

  test('yields a value or a SourceSyntaxError for any input', async () => {
    const pieces = fc.constantFrom(
      'a',
      ': ',
      '- ',
      '\n',
      '  ',
      '[',
      ']',
      '{',
      '}',
      '&a ',
      '*a',
      '!!int ',
      '"',
      '%',
      '---\n',
      '? ',
    );
    await fc.assert(
      fc.property(fc.array(pieces, { maxLength: 30 }), (parts) => {
        try {
          readYaml(parts.join(''));
        } catch (error) {
          expect(error).toBeInstanceOf(SourceSyntaxError);
        }
      }),
    );
  });
});

test('the time for a map grows in proportion to its keys', async () => {
  const mapOf = (length: number) => Array.from({ length }, (_, key) => `k${key}: 1`).join('\n');

  const ratio = await cpuRatio(
    () => readYaml(mapOf(30_000)),
    () => Array.from({ length: 150 }, () => readYaml(mapOf(200))),
  );

  expect(ratio).toBeLessThan(8);
});
