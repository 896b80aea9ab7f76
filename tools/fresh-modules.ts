import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, vi } from 'vitest';
import './patient-waits.ts';

// An agent without `data_dir` must not miss the nodes of another test file that used its name.
process.env['XDG_STATE_HOME'] = join(tmpdir(), `tserf-state-${randomUUID()}`);

// Test files share a worker and its modules. A file that replaces modules needs new ones, and so does the file after it.
const { testPath = '' } = expect.getState();
if (readFileSync(testPath, 'utf8').includes('vi.mock(')) {
  vi.resetModules();
  afterAll(() => {
    vi.resetModules();
  });
}
