import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, vi } from 'vitest';
import './wait-for-timeout.ts';

// Keep an agent without `data_dir` from remembering the members of another test file that used the
// same node name.
process.env['XDG_STATE_HOME'] = join(tmpdir(), `tserf-state-${randomUUID()}`);

// Test files share a worker and its module cache. Reset the cache before and after any file that
// mocks modules.
const { testPath = '' } = expect.getState();
if (readFileSync(testPath, 'utf8').includes('vi.mock(')) {
  vi.resetModules();
  afterAll(() => {
    vi.resetModules();
  });
}
