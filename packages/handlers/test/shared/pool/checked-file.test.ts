import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { writeChecked } from '../../../src/shared/pool/checked-file.js';

const running = new AbortController().signal;
let folder: string;
let path: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'tserf-checked-file-'));
  path = join(folder, 'pool.conf');
});
afterEach(() => rmSync(folder, { recursive: true }));

/** A program that accepts files with the word `good`, and logs what it loads. */
function write(content: string, reload = `cat {} >> ${folder}/loaded`): Promise<boolean> {
  const check = 'grep good {} || { echo bad word; exit 1; }';
  return writeChecked({ file: path, check, reload }, content, running);
}

const read = (name: string) => readFileSync(join(folder, name), 'utf8');

test('a new content is loaded once', async () => {
  expect(await write('good 1\n')).toBe(true);
  expect(await write('good 1\n')).toBe(false);

  expect(read('loaded')).toBe('good 1\n');
  expect(readdirSync(folder).sort()).toEqual(['loaded', 'pool.conf']);
});

test('the old content comes back when the check fails, and the error says why', async () => {
  writeFileSync(path, 'good 1\n');

  await expect(write('worse\n')).rejects.toThrow(/failed \(exit status 1\): bad word/);

  expect(read('pool.conf')).toBe('good 1\n');
  expect(readdirSync(folder)).toEqual(['pool.conf']);
});

test('a failed reload is tried again, also after a restart of the agent', async () => {
  await expect(write('good 1\n', 'exit 7')).rejects.toThrow('exit status 7');

  expect(await write('good 1\n')).toBe(true);

  expect(read('loaded')).toBe('good 1\n');
});

test('after a failed reload and a failed check, the content is the last that was loaded', async () => {
  await write('good 1\n');
  await expect(write('good 2\n', 'exit 7')).rejects.toThrow('exit status 7');

  await expect(write('worse\n')).rejects.toThrow('bad word');

  expect(read('pool.conf')).toBe('good 1\n');
});
