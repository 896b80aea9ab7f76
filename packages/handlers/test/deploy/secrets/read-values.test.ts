import { recordIo } from '@tserf/command/testing';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cpuRatio } from '../../../../core/test/cpu-time.js';
import { parseEnvFile } from '../../../src/deploy/commands/secret/env-file.js';
import { askForValues, readEnvFile } from '../../../src/deploy/commands/secret/read-values.js';
import { nameProblem } from '../../../src/deploy/secrets/names.js';

const texts = (values: ReadonlyMap<string, Uint8Array>) =>
  Object.fromEntries([...values].map(([name, value]) => [name, Buffer.from(value).toString()]));

const piped = (input: string | Uint8Array) => recordIo({ input: Buffer.from(input) }).io;

test.each([
  ['A=b', 'b'],
  ['A=b # Z\ufffdrich', 'b'],
  ['# comment\r\n\r\n  export A = b c  # why\r\n', 'b c'],
  ['A=p#ss$word=', 'p#ss$word='],
  ['A=#1', '#1'],
  ["A='$HOME $(id)'", '$HOME $(id)'],
  ['A="\\$HOME"', '$HOME'],
  ['A=$2b$10$N9qo8uLO', '$2b$10$N9qo8uLO'],
  ['A=', ''],
  ['A= # none', ''],
  ["A='one \\n\n # two' # why", 'one \\n\n # two'],
  ['A="say \\"hi\\"\\n\\\\n \\d"\n', 'say "hi"\n\\n \\d'],
])('the env file %j sets A to %j', (text, value) => {
  expect([...parseEnvFile(text, '.env')]).toEqual([['A', value]]);
});

test.each([
  ['swordfish', 'expected NAME=value'],
  ['B="swordfish', 'expected NAME=value'],
  ["B='sword'fish", 'expected NAME=value'],
  ['swordfish/+x==', 'must start with a letter'],
  [`B=sword\${fish}`, 'does not expand'],
  ['B="sword:$A@db"', 'does not expand'],
  ['B=$(cat swordfish)', 'does not expand'],
  ['B=`swordfish`', 'backticks'],
  ['B=swordfish\u200b', 'invisible character'],
  ['B=sword\rC=fish', 'invisible character'],
  ['B="C:\\temp\\swordfish"', 'begins an escape'],
  ['B="sword #f\ufffdsh"', 'is not UTF-8'],
  ['B=\u201csword fish\u201d', 'curly quotes'],
  ['B=sword\\ fish', 'backslash'],
  ['B="encrypted:swordfish"', 'decrypt'],
  ['B=ENC[AES256_GCM,data:swordfish]', 'decrypt'],
  ['B=op://shop/db/swordfish', 'decrypt'],
  ['A=swordfish', 'A is set twice'],
  ['PATH=swordfish', 'PATH is reserved'],
])('the line %j is an error that does not quote it', (line, message) => {
  const parse = () => parseEnvFile(`A=1\n${line}\n`, '.env');
  expect(parse).toThrow(new RegExp(`^\\.env, line 2: .*${message}`));
  expect(parse).not.toThrow('sword');
});

test('only the named variables are read from an env file, and all must be present', async () => {
  expect(texts(await readEnvFile('-', ['B'], piped('A=1\nB=2')))).toEqual({ B: '2' });
  await expect(readEnvFile('-', ['C'], piped('A=1'))).rejects.toThrow('does not set C');
});

test('variables that were not asked for may have any name and value', async () => {
  const file = piped('PATH=$PATH:/opt\nA=1\nA=2\nB=2');

  expect(texts(await readEnvFile('-', ['B'], file))).toEqual({ B: '2' });
});

test('says which variables of an env file are empty', async () => {
  const terminal = recordIo({ input: Buffer.from('A=\nB=1\nC= #1') });

  await readEnvFile('-', [], terminal.io);

  expect(terminal.stderr()).toBe('Warning: standard input sets A, C to an empty value\n');
});

test.for(['utf8', 'utf16le'] as const)("reads PowerShell's %s", async (encoding) => {
  const input = (text: string) => piped(Buffer.from(`\ufeff${text}\r\n`, encoding));

  expect(texts(await readEnvFile('-', [], input('A=é')))).toEqual({ A: 'é' });
  expect(texts(await askForValues(['A'], input('é')))).toEqual({ A: 'é' });
});

test('one trailing newline is stripped from standard input', async () => {
  expect(texts(await askForValues(['A'], piped(' é\nb\n\n')))).toEqual({ A: ' é\nb\n' });
});

test.each([
  ['empty', '\n'],
  ['binary data needs base64', 'a\0b'],
  ['UTF-8', Uint8Array.of(255)],
  ['larger than 64 KiB', 'x'.repeat(65_537)],
  ['too large', 'x'.repeat(2_000_000)],
])('a value is refused with "%s"', async (words, input) => {
  await expect(askForValues(['A'], piped(input))).rejects.toThrow(words);
});

test('the prompt does not echo, and handles backspace, Ctrl-U and Ctrl-C', async () => {
  const terminal = recordIo({ size: { columns: 80, rows: 24 } });
  const type = (keys: string) => {
    const values = askForValues(['A'], terminal.io);
    for (const key of keys) terminal.press(key);
    return values;
  };

  expect(texts(await type('old\x15swordfix\x7fsh\r'))).toEqual({ A: 'swordfish' });
  await expect(type('sword\x03')).rejects.toThrow('nothing was changed');
  await expect(type('sword\rfish\r')).rejects.toThrow('multiple lines');
  expect(terminal.stdout() + terminal.stderr()).toBe('Value of A (hidden): \n'.repeat(3));
});

test.each(['', '1A', 'A-B', '__proto__', '.grant', 'HOME', 'DEPLOY_APP', 'LD_PRELOAD'])(
  'a secret cannot be named %j',
  (name) => expect(nameProblem(name)).toBeDefined(),
);

test('any values survive an env file that quotes them, whatever its line endings', async () => {
  const value = fc.string({ unit: fc.constantFrom(...'a é#$=\\"\'`\t\n') });
  const quoted = (text: string) => `"${text.replace(/["\\$]/g, '\\$&').replaceAll('\n', '\\n')}"`;
  const values = fc.dictionary(fc.stringMatching(/^X[A-Z_]{0,5}$/), value);
  const layouts = fc.tuple(
    fc.constantFrom('', 'export ', '  '),
    fc.constantFrom('\n', '\r\n', ' # a\n\n'),
  );
  await fc.assert(
    fc.property(values, layouts, (given, [start, end]) => {
      const lines = Object.entries(given).map(
        ([name, text]) => `${start}${name}=${quoted(text)}${end}`,
      );

      expect([...parseEnvFile(lines.join(''), '.env')]).toEqual(Object.entries(given));
    }),
  );
});

test('any text is an env file, or is refused with a line and without its content', async () => {
  const pieces = fc.constantFrom('A=', 'B=', 'swordfish.', ...' "\'\\#$=\n\r');
  await fc.assert(
    fc.property(fc.array(pieces), (parts) => {
      try {
        for (const name of parseEnvFile(parts.join(''), '.env').keys())
          expect(name).toMatch(/^[AB]$/);
      } catch (error) {
        expect(String(error)).toMatch(/^CommandError: \.env, line \d+: (?!.*swordfish)/);
      }
    }),
  );
});

test('spaces in a value take no longer than letters', async () => {
  const parse = (filler: string) => () => parseEnvFile(`A=a${filler.repeat(60_000)}b`, '.env');

  expect(await cpuRatio(parse(' '), parse('a'))).toBeLessThan(20);
});
