import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makePipes } from '../../../src/system/processes/pipes.js';

test('Node.js still resolves modules behind symbolic links after pipes were made', async () => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-pipes-')));
  mkdirSync(join(folder, 'real'));
  symlinkSync('real', join(folder, 'link'));
  for (const name of ['one.js', 'two.js']) writeFileSync(join(folder, 'real', name), '');
  const { resolve } = createRequire(join(folder, 'main.js'));
  try {
    // Node.js caches the folders on the way to the first module.
    expect(resolve('./link/one.js')).toBe(join(folder, 'real', 'one.js'));

    const pipes = await makePipes();

    expect(resolve('./link/two.js')).toBe(join(folder, 'real', 'two.js'));
    for (const descriptor of Object.values(pipes ?? {})) closeSync(descriptor);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
