import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const loader = new URL('../../../../tools/run/ts-in-workers.mjs', import.meta.url).href;
const program = fileURLToPath(new URL('../fixtures/heap-churn.ts', import.meta.url));

test('under load, the young generation grows to two halves of 4 MiB, and no further', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--import', loader, program]);

  expect(Number(stdout)).toBeGreaterThan(4);
  expect(Number(stdout)).toBeLessThanOrEqual(8);
});
