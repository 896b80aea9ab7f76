import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ConfigError } from '../../../src/config/config-error.js';
import { mergeLayers } from '../../../src/config/layers.js';
import type { Settings } from '../../../src/main/config/agent-config.js';
import { readLayers } from '../../../src/main/config/read-layers.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-config-'));
});
afterEach(() => rm(dir, { recursive: true }));

async function write(name: string, text: string): Promise<string> {
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

const read = async (paths: readonly string[]): Promise<Settings> =>
  mergeLayers(await readLayers({ configPaths: paths }));

const failure = (paths: readonly string[]): Promise<unknown> =>
  readLayers({ configPaths: paths }).catch((error: unknown) => error);

test('files are merged in the order of the command line', async () => {
  const one = await write('1', '{"bind":"a","start_join":["x"],"tags":{"a":"1"}}');
  const two = await write('2.yaml', 'bind: b\nstart_join: [y]\ntags: {v: 1.10}');

  const settings = await read([one, two]);

  expect(settings).toMatchObject({
    bind: 'b',
    start_join: ['x', 'y'],
    tags: { a: '1', v: '1.10' },
  });
});

test('JSON and YAML files of a directory are read in byte order, without subdirectories', async () => {
  for (const name of ['9.json', '10.json', 'Z.yml', 'a.json', '.hid.json', 'b.yaml']) {
    const text = name.endsWith('json') ? `{"start_join":["${name}"]}` : `start_join: [${name}]`;
    await write(name, text);
  }
  await write('x.JSON', 'no');
  await write('notes.txt', 'no');
  await mkdir(join(dir, 'sub.json'));

  const settings = await read([dir]);

  expect(settings.start_join).toEqual([
    '.hid.json',
    '10.json',
    '9.json',
    'Z.yml',
    'a.json',
    'b.yaml',
  ]);
});

test('a byte order mark is ignored, and UTF-16 is read', async () => {
  const json = await write('a.json', '\ufeff{"bind":"a"}');
  const yaml = await write('a.yaml', '\ufeffbind: a');
  const utf16 = join(dir, 'b.json');
  await writeFile(utf16, Buffer.from('\ufeff{"bind":"a"}', 'utf16le'));

  for (const path of [json, yaml, utf16]) expect(await read([path]), path).toEqual({ bind: 'a' });
});

test('files in a directory are not read as configuration if a setting refers to them', async () => {
  await write('agent.yaml', `keyring_file: ${dir}/keyring.json\ntags_file: ${dir}/tags.json`);
  await write('keyring.json', '["HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8="]');
  await write('tags.json', '{"role":"web","zone":"a"}');
  await write('snapshot.json', 'alive: a 127.0.0.1:7946');
  await write('tserf.schema.json', '{"type":"object"}');

  const layers = await readLayers({ configPaths: [dir], snapshot: join(dir, 'snapshot.json') });

  expect(layers).toHaveLength(2);
  expect(mergeLayers(layers).role).toBeUndefined();
});

test('the files that npm creates next to the configuration are not read as configuration', async () => {
  await write('agent.yaml', 'bind: a');
  await write('package.json', '{"dependencies":{"tserf-backup":"^1.0.0"}}');
  await write('package-lock.json', '{"lockfileVersion":3}');

  expect(await read([dir])).toEqual({ bind: 'a' });
});

test('a keyring that is given as a configuration file is an error', async () => {
  const keyring = await write('keyring.json', '[]');
  const config = await write('agent.yaml', `keyring_file: ${keyring}`);

  expect(await failure([config, keyring])).toMatchObject({ code: 'BAD_FILE' });
});

test('a directory may be empty', async () => {
  expect(await read([dir])).toEqual({});
});

test('a link to a file is read; a link to a directory is an error', async () => {
  const sub = join(dir, 'sub');
  await mkdir(sub);
  await symlink(await write('real', '{"bind":"a"}'), join(sub, 'f.json'));
  expect(await read([sub])).toEqual({ bind: 'a' });

  await symlink(dir, join(sub, 'l.json'));
  expect(await failure([sub])).toMatchObject({
    message: `Error decoding '${sub}/l.json': read ${sub}/l.json: is a directory`,
  });
});

test.each(['/nonexistent.json', ''])(
  'the error for a missing file includes its path: %j',
  async (path) => {
    expect(await failure([path])).toEqual(
      new ConfigError(
        'UNREADABLE_FILE',
        `Error reading '${path}': open ${path}: no such file or directory`,
      ),
    );
  },
);

test('a single problem is reported on one line, with its position', async () => {
  const path = await write('a.json', '{\n  "node_name": 5\n}');
  const problem = `${path}:2:16: 'node_name' must be a string, got the number 5`;

  expect(await failure([path])).toMatchObject({
    code: 'BAD_FILE',
    message: `Error decoding '${path}': ${problem}`,
    problems: [problem],
  });
});

test('several problems are reported together', async () => {
  const path = await write('a.yaml', 'node_nme: a\nbind: 5\ntags: [x]');

  expect(await failure([path])).toMatchObject({
    message:
      `Error decoding '${path}': 3 problems:\n` +
      `    ${path}:1:1: 'node_nme' is not a known key, did you mean 'node_name'?\n` +
      `    ${path}:2:7: 'bind' must be a string, got the number 5\n` +
      `    ${path}:3:7: 'tags' must be an object, got a list`,
  });
});

test('a syntax error has a position', async () => {
  const path = await write('a.json', '{"a" 1}');

  expect(await failure([path])).toMatchObject({
    message: `Error decoding '${path}': ${path}:1:6: a comma or a colon is missing before this`,
  });
});

test('all bad files are reported', async () => {
  const bad = await write('1.json', '[]');

  expect(await failure([bad, '/nonexistent.json'])).toMatchObject({
    code: 'BAD_FILE',
    message: `Error decoding '${bad}': ${bad}:1:1: the file must contain an object, got a list\n    Error reading '/nonexistent.json': open /nonexistent.json: no such file or directory`,
  });
});

test('reading stops at the size limit', async () => {
  expect(await failure(['/dev/zero'])).toMatchObject({
    message: "Error reading '/dev/zero': larger than 4194304 bytes",
  });
});

test('a file exactly at the size limit is read', async () => {
  const path = await write('a.json', '{}'.padEnd(4_194_304));

  expect(await read([path])).toEqual({});
});
