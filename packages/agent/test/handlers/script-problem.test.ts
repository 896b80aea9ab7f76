import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scriptProblem } from '../../src/handlers/script-problem.js';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-scripts-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

function write(name: string, text: string, mode = 0o755): string {
  const file = join(dir, name);
  writeFileSync(file, text);
  chmodSync(file, mode);
  return file;
}

test('a missing file is reported, with the current directory for a relative path', async () => {
  expect(await scriptProblem('./gone.sh --now')).toBe(
    `./gone.sh: no such file or directory (the agent's working directory is ${process.cwd()})`,
  );
  expect(await scriptProblem(['/gone.sh'])).toBe('/gone.sh: no such file or directory');
});

test.each([
  ['plain.sh', '#!/bin/sh\n', 0o644, 'not executable (chmod +x '],
  ['windows.sh', '#!/bin/sh\r\necho\r\n', 0o755, 'has Windows line endings, so '],
  ['notepad.sh', '\ufeff#!/bin/bash\n', 0o755, 'has a byte order mark before "#!"'],
  ['snake.py', '#! /gone/python -u\n', 0o755, 'interpreter /gone/python is not installed'],
])('%s, which starts with %j and has mode %i: %s', async (name, text, mode, problem) => {
  const file = write(name, text, mode);

  expect(await scriptProblem(`${file} argument`)).toContain(`${file}: ${problem}`);
});

test('everything else is left to the shell', async () => {
  const good = write('good.sh', '#!/bin/sh\necho');
  const text = write('text.sh', 'echo\n');

  for (const script of [good, [good, 'a'], text, 'uptime', 'A=1 ./gone.sh', '"$A/gone.sh"', '']) {
    expect(await scriptProblem(script)).toBeUndefined();
  }
});
