// `npm test` leaves out a file whose prerequisites are missing. If Vitest was started directly, this
// makes the file fail with the same advice.
import { readFileSync } from 'node:fs';
import { beforeAll, expect } from 'vitest';
import { remediesFor } from './needs.mjs';
import { moduleTagsOf } from './test-files.mjs';

beforeAll(() => {
  const { testPath = '' } = expect.getState();
  const remedies = remediesFor(moduleTagsOf(readFileSync(testPath, 'utf8')));
  if (remedies.length > 0) throw new Error(`this file cannot run here: ${remedies.join('; ')}`);
});
