// @module-tag ci
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { readSource } from '../../src/config/yaml-source.js';
import { decodeSettings, knownKeys } from '../../src/main/config/decode-settings.js';

const readJson = (text: string) => readSource(text, { isYaml: false, knownKeys });
const readYaml = (text: string) => readSource(text, { isYaml: true, knownKeys });

/** Returns the first problem, prefixed with its position. */
function problemOf(text: string): string {
  try {
    const { problems = [] } = decodeSettings(readYaml(text), { isYaml: true });
    return problems.map(({ at, text }) => `${at.line}:${at.column} ${text}`).join();
  } catch (error) {
    const { at, message } = error as { at: { line: number; column: number }; message: string };
    return `${at.line}:${at.column} ${message}`;
  }
}

describe('a YAML error says what to type', () => {
  const quoteIt = 'put the value in quotes';

  test.each([
    ['node_name:web-1', '1:1 put a space after "node_name:"'],
    ['node_name:web-1\nbind: a', '1:1 put a space after "node_name:"'],
    ['bind: a\nnode_name:web-1', '2:1 put a space after "node_name:"'],
    [
      'node_name:\u00a0web-1',
      '1:11 replace the no-break spaces, which come from copying a web page, with ordinary ones',
    ],
    ['tags:\n  zone:a\n  dc: b', '2:3 put a space after the colon'],
    ['tags: {zone:a}', '1:8 put a space after the colon'],
    ['node_name = web-1', '1:1 write "node_name:" instead of "node_name ="'],
    ['bind: a\nsome text', '2:1 expected KEY: VALUE'],

    ['bind: a\n  node_name: b', '2:3 wrong indentation: got 2, expected 0 as in the line above'],
    ['tags:\n   a: b\n  c: d', '3:3 wrong indentation: got 2, expected 3 as in the line above'],
    ['start_join:\n  - a\n - b', '3:2 wrong indentation: got 1, expected 2 as in the line above'],
    [
      'handlers:\n  - use: ./a.js\n   with: {}',
      '3:4 wrong indentation: got 3, expected 4, below "use"',
    ],
    [
      'handlers:\n  - use: ./a.js\n      with: {}',
      '3:7 wrong indentation: got 6, expected 4, below "use"',
    ],
    [
      'start_join:\n  - a\n    - b',
      '2:5 the next line is indented too far for an item of this list',
    ],
    ['tags:\n\ta: b', '2:1 indent with spaces, not with tabs'],

    ['bind: "a\nnode_name: b', '1:7 the closing quote is missing'],
    ["node_name: 'a\nbind: b", '1:12 the closing quote is missing'],
    ['start_join: [a\nbind: b', '2:1 "]" is missing above this line'],
    ['tags: {a: b\nbind: b', '2:1 "}" is missing above this line'],
    ['node_name: “web-1”', '1:12 replace the curly quotes with straight quotes (")'],

    ['rpc_auth: a: b', `1:11 ${quoteIt}`],
    ['rpc_auth: @a', `1:11 ${quoteIt}`],
    ['rpc_auth: |a', `1:12 ${quoteIt}`],
    ['bind: [::1]:7946', `1:12 ${quoteIt}`],
    ['bind: [::1]', "1:7 'bind' must be a string, got a list (put it in quotes)"],
    [
      'event_handlers:\n- user=echo a: b',
      "2:3 'event_handlers[0]' must be a string, got an object (put it in quotes)",
    ],

    ['bind: a\nbind: b', "2:1 'bind' is set twice"],
    ['bind: a\n---\nbind: b', '2:1 a file can contain only one YAML document: remove this line'],
  ])('%j: %s', (text, message) => {
    expect(problemOf(text)).toBe(message);
  });
});

describe.each([
  ['a text', (value: string) => `rpc_auth: ${value}`, 11],
  ['an item of a list', (value: string) => `start_join: [${value}]`, 14],
  ['a tag', (value: string) => `tags: {a: ${value}}`, 11],
  ['a part of a handler', (value: string) => `handlers: [{script: ${value}, on: user}]`, 21],
])('%s without quotes', (_, write, column) => {
  test.each([
    ['*s3cret', '"*" here as the start of an alias'],
    ['&s3cret', '"&" here as the start of an anchor'],
    ['&s3 cret', '"&" here as the start of an anchor'],
    ['!s3cret', '"!" here as the start of a tag'],
    ['!s3 cret', '"!" here as the start of a tag'],
  ])('is refused when YAML reads it as something else: %s', (value, reason) => {
    expect(problemOf(write(value))).toBe(
      `1:${column} YAML reads ${reason}: put the value in quotes`,
    );
  });
});

test.each([
  ['rpc_auth: #s3cret', /^1:1 the value is missing: YAML reads "#" as the start of a comment/],
  ['start_join:\n- a\n- #b', /^2:1 the value is missing|^1:1|^2:/],
  ['rpc_auth:', /^1:1 the value is missing: add it, or remove the key/],
  ['tags:\n  # role: web\nbind: a', /^1:1 the value is missing: add it, or remove the key/],
  ['tags: {role: }', /^1:8 the value is missing/],
  ['mdns:', /^1:1 the value is missing/],
  ['bind: null', /^1:7 'bind' must be a string, got null/],
])('a key needs a value: %j', (text, message) => {
  expect(problemOf(text)).toMatch(message);
});

test.each([
  ['tags: &common # for all\n  role: web', '1:7'],
  ['start_join: &seeds [a]\nretry_join: *seeds', '1:13'],
  ['bind: &own 10.0.0.5\nadvertise: *own', '1:7'],
])('a real anchor is not mistaken for missing quotes: %j', (text, position) => {
  expect(problemOf(text)).toMatch(`${position} YAML anchors and aliases are not supported`);
});

test('no message quotes a secret', async () => {
  const sign = fc.constantFrom(...' \t"\'`:,-?!&*#|>%@[]{}=\\0s'.split(''));
  const secret = fc
    .tuple(fc.array(sign, { maxLength: 4 }), fc.array(sign, { maxLength: 4 }))
    .map(([before, after]) => `${before.join('')}X7${after.join('')}`);
  await fc.assert(
    fc.property(fc.constantFrom('rpc_auth', 'encrypt_key'), secret, (key, value) => {
      expect(problemOf(`${key}: ${value}\nbind: a`)).not.toContain('X7');
      // Between braces, this is the key of another entry, and an unknown key has to be named.
      if (/,.*X7.*:/.test(value)) return;
      for (const json of [value, `[${value}]`, `7${value}`, `{"a":${value}}`]) {
        const text = `{"${key}":${json}}`;
        let message = '';
        try {
          const { problems = [] } = decodeSettings(readJson(text), { isYaml: false });
          message = problems.map((problem) => problem.text).join();
        } catch (error) {
          message = String(error);
        }
        expect(message).not.toMatch(/X|7/);
      }
    }),
    { numRuns: 2_000 },
  );
});
