import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import './property-seed.ts';
import './wait-for-timeout.ts';

// Keep an agent without `data_dir` from remembering the members of another test file that used the
// same node name.
process.env['XDG_STATE_HOME'] = join(tmpdir(), `tserf-state-${randomUUID()}`);

// Test files share a worker and its module cache. Reset the cache before and after any file that
// mocks modules. The next file does the second reset, because `afterAll` doesn't run in a file
// whose tests are all skipped.
const worker = globalThis as { hasMockedModules?: boolean };
const { testPath = '' } = expect.getState();
const mocksModules = readFileSync(testPath, 'utf8').includes('vi.mock(');
if (mocksModules || worker.hasMockedModules) vi.resetModules();
worker.hasMockedModules = mocksModules;
