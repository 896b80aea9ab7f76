import { chmod, mkdir, mkdtemp, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { readKeyringFile } from '../../../src/engine/files/keyring-file.js';
import { KeyringWriter } from '../../../src/engine/files/keyring-writer.js';

const first = new Uint8Array(16).fill(1);
const second = new Uint8Array(32).fill(2);

let dir = '';
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-keyring-writer-'));
});
afterEach(() => rm(dir, { recursive: true }));

function writerOf(path: string) {
  const lines: string[] = [];
  let failures = 0;
  const writer = new KeyringWriter({
    path,
    log: ({ level, text }) => lines.push(`${level} ${text}`),
    failed: () => (failures += 1),
  });
  return { writer, lines, failures: () => failures };
}

const modeOf = async (path: string) => (await stat(path)).mode & 0o777;

test("the file has Serf's format and is readable only by its owner", async () => {
  const path = join(dir, 'keyring');
  const { writer, lines } = writerOf(path);

  writer.save([second, first]);
  await writer.close();

  expect(await readFile(path, 'utf8')).toBe(
    '[\n  "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=",\n  "AQEBAQEBAQEBAQEBAQEBAQ=="\n]',
  );
  expect(await modeOf(path)).toBe(0o600);
  expect(lines).toEqual([]);
});

test('an existing file keeps its mode, and a symlink is preserved', async () => {
  const path = join(dir, 'keyring');
  const link = join(dir, 'link');
  await writeFile(path, '[]');
  await chmod(path, 0o640);
  await symlink(path, link);
  const { writer } = writerOf(link);

  writer.save([first]);
  await writer.close();

  expect(await modeOf(path)).toBe(0o640);
  expect((await readKeyringFile(path)).keys).toEqual([first]);
  expect((await readKeyringFile(link)).keys).toEqual([first]);
});

test('after many changes the file contains the last one', async () => {
  const path = join(dir, 'keyring');
  const { writer } = writerOf(path);

  for (let count = 1; count <= 50; count += 1) writer.save([new Uint8Array(16).fill(count), first]);
  await writer.close();

  expect((await readKeyringFile(path)).keys).toEqual([new Uint8Array(16).fill(50), first]);
});

test('a failed write is logged, counted, and retried until it succeeds', async () => {
  const path = join(dir, 'later', 'keyring');
  const { writer, lines, failures } = writerOf(path);

  writer.save([first]);
  await vi.waitFor(() => expect(failures()).toBe(1), 15_000);
  writer.save([second, first]);
  await mkdir(join(dir, 'later'));

  await vi.waitFor(async () => expect((await readKeyringFile(path)).keys[0]).toEqual(second), {
    timeout: 15_000,
    interval: 50,
  });
  await writer.close();
  expect(lines[0]).toBe(
    `ERR serf: Failed to write keyring file: open ${path}: no such file or directory. ` +
      'The keys in use are kept in memory; retrying',
  );
  expect(lines.at(-1)).toBe(`INFO serf: keyring file written: ${path}`);
});

test('saving reports the result of the first attempt', async () => {
  const path = join(dir, 'later', 'keyring');
  const { writer } = writerOf(path);
  const received: (string | undefined)[] = [];
  const saved = () =>
    new Promise<void>((resolve) => {
      writer.save([first], (error) => resolve(void received.push(error)));
    });

  await saved();
  await mkdir(join(dir, 'later'));
  await Promise.all([saved(), saved()]);
  await writer.close();

  expect(received).toEqual([
    `Failed to write keyring file: open ${path}: no such file or directory. ` +
      'The change is in effect, but a restart will undo it unless the file is updated',
    undefined,
    undefined,
  ]);
});

test('a failed write during shutdown logs that a restart will use old keys', async () => {
  const path = join(dir, 'nowhere', 'keyring');
  const { writer, lines, failures } = writerOf(path);

  writer.save([first]);
  await vi.waitFor(() => expect(failures()).toBe(1), 15_000);
  await writer.close();

  expect(lines.at(-1)).toMatch(/a restart will use old ones$/);
});

test('an unwritable file logs a warning before any key is changed', async () => {
  const writable = writerOf(join(dir, 'keyring'));
  const unwritable = writerOf(join(dir, 'missing', 'keyring'));

  await Promise.all([writable.writer.warnIfReadOnly(), unwritable.writer.warnIfReadOnly()]);

  expect(writable.lines).toEqual([]);
  expect(unwritable.lines).toEqual([expect.stringMatching(/^WARN .* is not writable .* restarts/)]);
});
