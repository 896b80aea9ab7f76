import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KeptFiles } from '@tserf/agent/experimental';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { writeChecked } from '../../../src/shared/pool/checked-file.js';
import { testDir } from '../files.js';

const running = new AbortController().signal;
let dir: string;
let path: string;
let dataDir: string;
let reports: string[];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-checked-file-'));
  path = join(dir, 'pool.conf');
  dataDir = testDir();
  reports = [];
});
afterEach(() => rmSync(dir, { recursive: true }));

/**
 * Writes the file for a service that accepts only content with the word `good`, and logs what it
 * loads.
 */
function write(content: string, reload = `cat {} >> ${dir}/loaded`): Promise<boolean> {
  const validate = 'grep good {} || { echo bad word; exit 1; }';
  const kept = new KeptFiles({ dir: dataDir }, (text) => reports.push(text));
  return writeChecked({ file: path, kept, validate, reload }, content, running);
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

const copies = () => reports.map((text) => readFileSync(text.replace(/.* as /, ''), 'utf8'));

test('what someone else has written is kept, and the report says where', async () => {
  writeFileSync(path, 'mine\n');
  await expect(write('worse\n')).rejects.toThrow('bad word');
  await write('good 1\n');
  await write('good 2\n');
  writeFileSync(path, 'edited\n');
  await write('good 2\n');
  await write('good 3\n');

  expect(copies()).toEqual(['mine\n', 'edited\n']);
  expect(reports[0]).toBe(`kept the original ${path} as ${dataDir}/kept${path}/original.1`);
});

test('the backup of a private file is private', async () => {
  writeFileSync(path, 'good 1\n', { mode: 0o600 });

  await expect(write('good 2\n', 'exit 7')).rejects.toThrow('exit status 7');

  expect(statSync(join(dir, '.pool.conf.previous')).mode & 0o777).toBe(0o600);
});

test('without a usable data directory, only a file that tserf has written is replaced', async () => {
  dataDir = join(dir, 'file');
  writeFileSync(dataDir, '');
  writeFileSync(path, 'mine\n');
  await expect(write('good 1\n')).rejects.toThrow(`cannot keep a copy of ${path}`);
  expect(read('pool.conf')).toBe('mine\n');

  writeFileSync(path, '# Written by tserf.\n');
  expect(await write('good 1\n')).toBe(true);
});
