import { chmodSync, chownSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createDir } from '../../src/system/create-dir.js';

test('refuses a directory that another user pre-created in a world-writable one', () => {
  const shared = mkdtempSync(join(tmpdir(), 'tserf-public-'));
  onTestFinished(() => rmSync(shared, { recursive: true }));
  chmodSync(shared, 0o1777);
  const data = join(shared, 'data');
  createDir(data);

  using user = vi.spyOn(process as Required<typeof process>, 'geteuid');
  if (process.getuid?.() === 0) chownSync(data, 1_234, 1_234);
  else user.mockReturnValue(0);

  expect(() => createDir(join(data, 'web-1'))).toThrow('belongs to another user');
});
