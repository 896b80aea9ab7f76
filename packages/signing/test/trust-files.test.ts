import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import {
  parseTrust,
  readStamp,
  readTrustFiles,
  trustSizeProblem,
  withStamp,
} from '../src/index.js';
import { SshFormatError } from '../src/ssh/reader.js';
import { TestKey } from './keys.js';

const dir = mkdtempSync(join(tmpdir(), 'tserf-trust-'));
afterAll(() => rmSync(dir, { recursive: true }));

const key = TestKey.make(dir, 'ada').line;
const line = `ada namespaces="*@tserf" ${key}`;

function read(content: Buffer) {
  writeFileSync(join(dir, 'operators'), content);
  return readTrustFiles({ operators: join(dir, 'operators') });
}

test.each([
  ['UTF-16', Buffer.from(`\ufeff${line}\r\n`, 'utf16le')],
  ["Latin-1 in the key's comment", Buffer.from(`${line} Søren\n`, 'latin1')],
])('an operators file with %s is read', async (_, content) => {
  expect(parseTrust(await read(content)).signers).toMatchObject([{ principals: 'ada' }]);
});

test.each([
  [
    Buffer.concat([Buffer.from(`${line}\n`), Buffer.from(line, 'utf16le')]),
    ':2: invalid line: it has NUL',
  ],
  [Buffer.from('---- BEGIN SSH2 PUBLIC KEY ----\r\n'), 'ssh-keygen -i'],
])('an unusable one is refused with the cause: %#', async (content, message) => {
  const texts = await read(content);

  expect(() => parseTrust(texts)).toThrow(message);
});

test('the stamp of a file with a byte order mark stays intact', async () => {
  const { operators } = await read(Buffer.from(withStamp(`\ufeff${line}\n`, 'signed', 1)));

  expect(readStamp(operators)).toMatchObject({ isIntact: true });
});

test('both files together must fit in a response', () => {
  const half = '#'.repeat(500_000);

  expect(trustSizeProblem({ operators: half })).toBeUndefined();
  expect(trustSizeProblem({ operators: half, revokedKeys: half })).toContain('more than 1 MB');
});

test('any line is refused with its number, or grants only roles that it spells out', async () => {
  const pieces = fc.constantFrom(
    'ada',
    ' ',
    '"',
    ',',
    '#',
    '!',
    '\t',
    '\r',
    'cert-authority',
    'namespaces="a@tserf"',
    ` ${key}`,
  );
  await fc.assert(
    fc.property(fc.array(pieces, { maxLength: 8 }), (parts) => {
      const text = `ada ${parts.join('')}`;
      try {
        const [signer] = parseTrust({ operators: `# first\n${text}` }).signers;
        const isSpelledOut = text.slice(0, text.indexOf(key)).includes('namespaces="a@tserf"');
        expect(signer).toMatchObject({ line: 2, namespaces: isSpelledOut ? 'a@tserf' : '' });
      } catch (error) {
        if (!(error instanceof SshFormatError)) throw error;
        expect(error.message).toMatch(/^operators:2: invalid line: /);
      }
    }),
    { numRuns: 500 },
  );
});
