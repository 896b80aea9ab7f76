import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readKeyringFile } from '../../../src/engine/files/keyring-file.js';
import { encodeKeyText } from '../../../src/wire/key-text.js';

let dir = '';
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-keyring-'));
});
afterAll(() => rm(dir, { recursive: true }));

async function fileOf(content: string | Buffer): Promise<string> {
  const path = join(dir, 'keyring');
  await writeFile(path, content);
  return path;
}

const first = new Uint8Array(16).fill(1);
const second = new Uint8Array(32).fill(2);
const jsonOf = (...keys: Uint8Array[]) => JSON.stringify(keys.map(encodeKeyText));

test('the first key is the primary one, and duplicates are dropped', async () => {
  const path = await fileOf(jsonOf(second, first, second));

  expect(await readKeyringFile(path)).toEqual({ keys: [second, first], count: 3 });
});

// Real Serf rejects the same files with these messages, prefixed by `Failed to setup the Serf
// agent: `.
test.each([
  [
    '{}',
    'Failed to decode keyring file: json: cannot unmarshal object into Go value of type []string',
  ],
  [
    '[5]',
    'Failed to decode keyring file: json: cannot unmarshal number into Go value of type string',
  ],
  ['', 'Failed to decode keyring file: unexpected end of JSON input'],
  ['[]', 'Keyring file contains no keys'],
  ['null', 'Keyring file contains no keys'],
  ['["abc"]', 'Failed to decode key from keyring: illegal base64 data at input byte 0'],
  ['["aGFsbG8="]', 'Failed to restore keyring: key size must be 16, 24 or 32 bytes'],
  [
    `["${encodeKeyText(first)}","aGFsbG8="]`,
    'Failed to restore keyring: key size must be 16, 24 or 32 bytes',
  ],
  ['[""]', 'Failed to restore keyring: empty primary key not allowed'],
])('the error for a file that contains %s describes the problem', async (content, message) => {
  await expect(readKeyringFile(await fileOf(content))).rejects.toThrow(
    new RegExp(`^${escaped(message)}$`),
  );
});

test('the error for invalid JSON names the line but never includes part of a key', async () => {
  const key = encodeKeyText(first);
  for (const [content, reason] of [
    [`["${key}"\n"${key}"]`, /line 2 is not part/],
    [`[\n  ${key}\n]`, /line 2 is not part/],
    [`${key}`, /line 1 is not part/],
    [`["${key}`, /unexpected end of JSON input$/],
  ] as const) {
    const error: unknown = await readKeyringFile(await fileOf(content)).catch((error) => error);
    expect(String(error)).toMatch(reason);
    expect(inspect(error, { depth: 5 })).not.toContain(key.slice(0, 4));
  }
});

test('a byte order mark is ignored', async () => {
  const { keys } = await readKeyringFile(await fileOf(`\ufeff${jsonOf(first)}`));

  expect(keys).toEqual([first]);
});

test('a missing file, a directory and a file that is too large have different messages', async () => {
  await expect(readKeyringFile('/no/such/file')).rejects.toThrow(
    'stat /no/such/file: no such file or directory',
  );
  await expect(readKeyringFile(dir)).rejects.toThrow(
    `Failed to read keyring file: read ${dir}: is a directory`,
  );
  const large = await fileOf(' '.repeat(1024 * 1024 + 1));
  await expect(readKeyringFile(large)).rejects.toThrow(/1048577 bytes, over the limit/);
});

function escaped(text: string): string {
  return text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
}

test('a file that PowerShell has written is read', async () => {
  const path = await fileOf(Buffer.from(`\ufeff${jsonOf(first)}\r\n`, 'utf16le'));

  expect(await readKeyringFile(path)).toEqual({ keys: [first], count: 1 });
});
