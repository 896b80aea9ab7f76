// @module-tag ci
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { addressOf, shutDownAll, soon, start } from './nodes.js';

afterEach(shutDownAll);

const keyOf = (byte: number) => Buffer.alloc(32, byte).toString('base64');
const oldKey = keyOf(1);
const newKey = keyOf(2);

test('useKey names the members that a restart would cut off', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-keys-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const keyringFile = join(dir, 'keyring.json');
  await writeFile(keyringFile, JSON.stringify([oldKey]));
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  const own = await start('own', { thread: false, encryptionKey: oldKey, logger });
  const common = { thread: false, join: [addressOf(own)] };
  await start('other', { ...common, encryptionKey: oldKey });
  await start('saving', { ...common, keyringFile });
  await vi.waitFor(() => expect(own.members).toHaveLength(3), soon);

  expect((await own.installKey(newKey)).messages.size).toBe(0);
  const { messages } = await own.useKey(newKey);

  expect([...messages.keys()].sort()).toEqual(['other', 'own']);
  expect(logger.warn).toHaveBeenCalledWith(
    expect.stringContaining('other, own: no keyring file, so a restart would restore the old key'),
  );
  expect((await own.useKey(oldKey)).messages.size).toBe(0);
});
