import { chmod, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { SnapshotError, SnapshotFile } from '../../../src/engine/files/snapshot-file.js';

let dir: string;
let path: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'snapshot-'));
  path = join(dir, 'serf.snapshot');
});
afterEach(() => rm(dir, { recursive: true, force: true }));

async function linesOf(text: string | Uint8Array) {
  await writeFile(path, text);
  const lines: string[] = [];
  const file = await SnapshotFile.open(path, (line) => lines.push(line));
  return { lines, file };
}

test('a new file is empty and readable by all users', async () => {
  const file = await SnapshotFile.open(path, () => expect.unreachable());
  await file.close();

  expect((await stat(path)).mode & 0o777 & ~0o022).toBe(0o644);
  expect(file.sizeBytes).toBe(0);
});

test('all complete lines are read, and new ones are appended', async () => {
  const { lines, file } = await linesOf('alive: ä 10.0.0.1:7946\n\nclock: 1\n');

  await file.append('clock: 2\n');
  await file.close();

  expect(lines).toEqual(['alive: ä 10.0.0.1:7946', '', 'clock: 1']);
  expect(await readFile(path, 'utf8')).toBe('alive: ä 10.0.0.1:7946\n\nclock: 1\nclock: 2\n');
  expect(file.sizeBytes).toBe((await stat(path)).size);
});

test('an incomplete last line is removed before a line is appended (weakness 16)', async () => {
  const { lines, file } = await linesOf('clock: 1\nclock: 9');

  await file.append('clock: 2\n');
  await file.close();

  expect(lines).toEqual(['clock: 1']);
  expect(await readFile(path, 'utf8')).toBe('clock: 1\nclock: 2\n');
});

test('a line that is too long is truncated', async () => {
  const { lines, file } = await linesOf(
    Buffer.concat([Buffer.alloc(500_000, 'x'), Buffer.from('\nclock: 1\n')]),
  );
  await file.close();

  expect(lines.map((line) => line.length)).toEqual([8_192, 8]);
  expect(file.sizeBytes).toBe(500_010);
});

test('a replaced file keeps its mode and can be appended to (weakness 15)', async () => {
  const { file } = await linesOf('clock: 1\nclock: 2\n');
  await chmod(path, 0o600);

  await file.replace('clock: 2\n');
  await file.append('clock: 3\n');
  await file.close();

  expect(await readFile(path, 'utf8')).toBe('clock: 2\nclock: 3\n');
  expect((await stat(path)).mode & 0o777).toBe(0o600);
  expect(await readdir(dir)).toEqual(['serf.snapshot']);
});

test.each([
  ['a missing directory', () => join(dir, 'none', 'x'), 'no such file or directory'],
  ['a directory', () => dir, 'is a directory'],
  ['a device', () => '/dev/null', 'not a regular file'],
])("%s is rejected with Serf's message", async (_, where, reason) => {
  const opening = SnapshotFile.open(where(), () => undefined);

  await expect(opening).rejects.toThrow(SnapshotError);
  await expect(opening).rejects.toThrow(`failed to open snapshot: open ${where()}: ${reason}`);
});
