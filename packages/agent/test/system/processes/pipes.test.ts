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

test('Node.js still resolves modules behind symlinks after pipes have been created', async () => {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-pipes-')));
  mkdirSync(join(dir, 'real'));
  symlinkSync('real', join(dir, 'link'));
  for (const name of ['one.js', 'two.js']) writeFileSync(join(dir, 'real', name), '');
  const { resolve } = createRequire(join(dir, 'main.js'));
  try {
    // Resolving the first module makes Node.js cache the directories along its path.
    expect(resolve('./link/one.js')).toBe(join(dir, 'real', 'one.js'));

    const pipes = await makePipes();

    expect(resolve('./link/two.js')).toBe(join(dir, 'real', 'two.js'));
    for (const descriptor of Object.values(pipes ?? {})) closeSync(descriptor);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
