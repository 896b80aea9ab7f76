// @module-tag ci
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { checkConfigFiles } from '../../../src/main/config/check-files.js';
import { readLayers } from '../../../src/main/config/read-layers.js';
import {
  readSettings,
  reloadConfig,
  resolveConfig,
} from '../../../src/main/config/resolve-config.js';
import { showConfig } from '../../../src/main/config/show-config.js';

const plugin = `import { z } from '${import.meta.resolve('zod')}';
export default { name: 'ship', onMembers() {}, options: z.strictObject({
  region: z.string(),
  apps: z.record(z.string(), z.strictObject({ dir: z.string() })).optional(),
  files: z.array(z.strictObject({ path: z.string() })).optional(),
}) };`;

let dir: string;
beforeEach(async () => {
  vi.stubEnv('TSERF_TRUSTED_NETWORK', 'true');
  dir = await mkdtemp(join(tmpdir(), 'tserf-merge-'));
  await writeFile(join(dir, 'ship.mjs'), plugin);
});
afterEach(() => vi.unstubAllEnvs());
afterEach(() => rm(dir, { recursive: true }));

/** Writes a file with one entry for the plugin. The given lines start at line 3, column 3. */
async function entry(name: string, ...lines: string[]): Promise<string> {
  const text = ['handlers:', '- use: ./ship.mjs', ...lines.map((line) => `  ${line}`)].join('\n');
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

const handlers = async () => (await readSettings({ configPaths: [dir] })).handlers;

test('entries of one plugin are merged, with the apps and files of all of them', async () => {
  await entry(
    'a.yaml',
    'thread: true',
    'with: { region: eu, apps: { shop: { dir: /shop } }, files: [{ path: /a }] }',
  );
  await entry('b.yaml');
  await entry(
    'c.yaml',
    'queue: 5',
    'with: { region: eu, apps: { blog: { dir: /blog } }, files: [{ path: /c }] }',
  );

  expect(await handlers()).toEqual([
    {
      use: './ship.mjs',
      thread: true,
      queue: 5,
      with: {
        region: 'eu',
        apps: { shop: { dir: '/shop' }, blog: { dir: '/blog' } },
        files: [{ path: '/a' }, { path: '/c' }],
      },
    },
  ]);
});

test('entries with different names stay separate', async () => {
  await entry('a.yaml', 'with: { region: eu }');
  await entry('b.yaml', 'name: second', 'with: { region: us }');

  expect(await handlers()).toMatchObject([{ with: { region: 'eu' } }, { with: { region: 'us' } }]);
});

test('the same relative path in another directory is a different plugin', async () => {
  await mkdir(join(dir, 'sub'));
  const configPaths = [await entry('a.yaml'), await entry('sub/b.yaml')];

  expect((await readSettings({ configPaths })).handlers).toHaveLength(2);
});

test.each([
  [
    'with: { apps: { shop: { dir: /x } } }',
    'with: { apps: { shop: { dir: /x } } }',
    "with.apps.shop' is defined twice",
    '3:19',
    '3:19',
  ],
  [
    'with: { files: [{ path: /x }] }',
    'with: { files: [{ path: /y }, { path: /x, mode: 1 }] }',
    "with.files.1' is defined twice",
    '3:19',
    '3:33',
  ],
  [
    'with: { region: eu }',
    'with: { region: us }',
    "with.region' is set to two different values",
    '3:11',
    '3:11',
  ],
  [
    'with: { run: [a] }',
    'with: { run: [b] }',
    "with.run' is set to two different values",
    '3:11',
    '3:11',
  ],
  ['thread: true', 'thread: false', "thread' is set to two different values", '3:3', '3:3'],
  ['from: { role: ci }', 'queue: 1', "from' must be the same in every entry", '3:3', '2:3'],
])(
  '%s conflicts with %s, and the error names both files',
  async (first, second, reason, firstAt, secondAt) => {
    const a = await entry('a.yaml', first);
    const b = await entry('b.yaml', second);

    await expect(handlers()).rejects.toThrow(`'handlers[0].${reason}`);
    await expect(handlers()).rejects.toThrow(
      ` in ${b}:${secondAt}; conflicts with ${a}:${firstAt}`,
    );
  },
);

test('an error in merged options is reported with its original file and line', async () => {
  await entry(
    'a.yaml',
    'with: { region: eu, apps: { shop: { dir: /shop } }, files: [{ path: /a }] }',
  );
  const b = await entry(
    'b.yaml',
    'with:',
    '  apps: { blog: { dir: [] } }',
    '  files: [{ path: [] }]',
  );
  await entry('c.yaml', 'with: { apps: { wiki: { dir: /wiki } }, files: [{ path: /c }] }');

  expect((await checkConfigFiles([dir])).map(({ problems }) => problems)).toEqual([
    [],
    [
      `${b}:4:21: 'handlers[0].with.apps.blog.dir' must be a string, got a list`,
      `${b}:5:15: 'handlers[0].with.files.0.path' must be a string, got a list`,
    ],
    [],
  ]);
});

test('a new file is checked together with the options and apps of the other files', async () => {
  const a = await entry('a.yaml', 'with: { region: eu, apps: { shop: { dir: /shop } } }');
  const problemsWith = async (app: string) => {
    const newFile = await entry('.tmp-1.b.yaml', `with: { apps: { ${app}: { dir: /new } } }`);
    return (await checkConfigFiles([dir], { newFile })).flatMap(({ problems }) => problems);
  };

  expect(await problemsWith('blog')).toEqual([]);
  expect(await problemsWith('shop')).toEqual([expect.stringContaining(`conflicts with ${a}:3:31`)]);
});

test('config show names every file of a merged entry', async () => {
  const a = await entry('a.yaml', 'with: { region: eu }');
  const b = await entry('b.yaml');

  const shown = await showConfig(
    { configPaths: [dir] },
    { format: 'json', showsSecrets: true, notice() {} },
  );

  expect(JSON.parse(shown).origins['handlers.0']).toBe(`${a}:2:3, ${b}:2:3`);
});

test('a reload picks up the app of a new file', async () => {
  await entry('a.yaml', 'with: { region: eu }');
  const flags = { configPaths: [dir] };
  const inUse = await resolveConfig(flags, () => {});
  await entry('b.yaml', 'with: { apps: { blog: { dir: /blog } } }');

  const { config } = await reloadConfig(await readLayers(flags), inUse, () => {});

  expect(config.handlers).toMatchObject([
    { runs: { with: { region: 'eu', apps: { blog: { dir: '/blog' } } } } },
  ]);
});

describe('entries with different where', () => {
  const app = (name: string, value = `/${name}`) =>
    `with: { apps: { ${name}: { dir: ${value} } } }`;
  const tagged = (...tag: string[]) => ({ configPaths: [dir], tag });
  const problems = async () => (await checkConfigFiles([dir])).flatMap((each) => each.problems);
  beforeEach(() => entry('a.yaml', 'with: { region: eu }'));

  test('are shown as a node with these tags gets them', async () => {
    await entry('b.yaml', 'where: { role: web }', app('shop'));
    await entry('c.yaml', 'where: { role: db|cache }', app('pg'));
    await entry('d.yaml', 'where: { zone: a, drain: "true" }', app('probe'));
    const notes: string[] = [];
    const options = { format: 'json', showsSecrets: true, notice: notes.push.bind(notes) } as const;

    const { settings } = JSON.parse(await showConfig(tagged('role=db', 'zone=a'), options));

    const apps = { pg: { dir: '/pg' }, probe: { dir: '/probe' } };
    expect(settings.handlers.map((each: { with: object }) => each.with)).toEqual([
      { region: 'eu', apps },
    ]);
    expect(notes).toEqual([expect.stringContaining("'where' leaves out 1 of the entries")]);
  });

  test('conflict only on a node that both select', async () => {
    const web = await entry('b.yaml', 'where: { role: web }', app('shop'));
    const east = await entry('c.yaml', 'where: { zone: east }', app('shop'));

    expect(await problems()).toEqual([]);
    await resolveConfig(tagged('role=web'), () => {});
    await expect(resolveConfig(tagged('role=web', 'zone=east'), () => {})).rejects.toThrow(
      new RegExp(`is defined twice .* in ${east}:4:\\d+; conflicts with ${web}:4`),
    );
  });

  test.each([
    ['db|web', [expect.stringContaining('is defined twice')]],
    ['cache|web', []],
    ['(x|db|y)z', []],
  ])('are checked together if %s includes db', async (role, expected) => {
    await entry('b.yaml', 'where: { role: db }', app('probe'));
    await entry('c.yaml', `where: { role: "${role}" }`, app('probe'));

    expect(await problems()).toEqual(expected);
  });

  test("are all checked, with their places, but don't keep other nodes from starting", async () => {
    const db = await entry('b.yaml', 'where: { role: db }', app('pg', '[]'));
    const web = await entry('c.yaml', 'where: { role: web }', 'with: { region: us }');

    expect(await problems()).toEqual([
      expect.stringMatching(new RegExp(`^${db}:4:.*apps.pg.dir`)),
      expect.stringMatching(new RegExp(`^${web}:4:.*two different values`)),
    ]);
    await resolveConfig(tagged('role=worker'), () => {});
    await expect(resolveConfig(tagged('role=db'), () => {})).rejects.toThrow(`${db}:4`);
  });
});
