import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { diskUsage } from '../../src/system/disk.js';
import { withDiskFullContext } from '../../src/system/disk-full.js';
import { reserveSpace, withReservedSpace } from '../../src/system/disk-reserve.js';

const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });

function newDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-disk-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

function usageWithDf(script: string) {
  const dir = newDir();
  writeFileSync(join(dir, 'df'), `#!/bin/sh\n${script}\necho 4 1 3 25%`, { mode: 0o755 });
  vi.stubEnv('PATH', `${dir}:${process.env['PATH']}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  return diskUsage(dir, 20);
}

test('a disk is not dead if the machine is slow to run anything', async () => {
  expect(await usageWithDf('sleep 2')).toEqual({ used: 1_024, total: 4_096 });
});

test('a disk is dead if only its own reading hangs', async () => {
  await expect(usageWithDf('while [ -d "$3" ]; do sleep 0.1; done')).rejects.toThrow(
    'is not responding',
  );
});

test('a write on a full disk takes only part of the reserve, which is refilled later', async () => {
  const dir = newDir();
  const kibibytes = () => statSync(join(dir, '.reserve')).size / 1_024;
  await reserveSpace(dir);

  await withReservedSpace(dir, vi.fn().mockRejectedValueOnce(full));
  expect(kibibytes()).toBe(2_016);

  await reserveSpace(dir);
  expect(kibibytes()).toBe(2_048);
});

test('a write that needs more than the reserve fails, and says where', async () => {
  const dir = newDir();
  await reserveSpace(dir);

  const writing = withReservedSpace(dir, () => withDiskFullContext(dir, Promise.reject(full)));

  await expect(writing).rejects.toHaveProperty('message', `no space left on device (in ${dir})`);
  expect(statSync(join(dir, '.reserve')).size).toBe(0);
});
