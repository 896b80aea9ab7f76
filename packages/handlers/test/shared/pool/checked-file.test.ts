import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { writeChecked } from '../../../src/shared/pool/checked-file.js';

const running = new AbortController().signal;
let dir: string;
let path: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-checked-file-'));
  path = join(dir, 'pool.conf');
});
afterEach(() => rmSync(dir, { recursive: true }));

/**
 * Writes the file for a service that accepts only content with the word `good`, and logs what it
 * loads.
 */
function write(content: string, reload = `cat {} >> ${dir}/loaded`): Promise<boolean> {
  const validate = 'grep good {} || { echo bad word; exit 1; }';
  return writeChecked({ file: path, validate, reload }, content, running);
}

const read = (name: string) => readFileSync(join(dir, name), 'utf8');

test('new content is loaded once', async () => {
  expect(await write('good 1\n')).toBe(true);
  expect(await write('good 1\n')).toBe(false);

  expect(read('loaded')).toBe('good 1\n');
  expect(readdirSync(dir).sort()).toEqual(['loaded', 'pool.conf']);
});

test('the old content is restored when the check fails, and the error says why', async () => {
  writeFileSync(path, 'good 1\n');

  await expect(write('worse\n')).rejects.toThrow(/failed \(exit status 1\): bad word/);

  expect(read('pool.conf')).toBe('good 1\n');
  expect(readdirSync(dir)).toEqual(['pool.conf']);
});

test('a failed reload is retried, even after an agent restart', async () => {
  await expect(write('good 1\n', 'exit 7')).rejects.toThrow('exit status 7');

  expect(await write('good 1\n')).toBe(true);

  expect(read('loaded')).toBe('good 1\n');
});

test('after a failed reload and a failed check, the file has the content that was last loaded', async () => {
  await write('good 1\n');
  await expect(write('good 2\n', 'exit 7')).rejects.toThrow('exit status 7');

  await expect(write('worse\n')).rejects.toThrow('bad word');

  expect(read('pool.conf')).toBe('good 1\n');
});
