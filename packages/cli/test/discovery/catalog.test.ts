import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Catalog } from '../../src/discovery/catalog.js';
import { optionalCommands } from '../../src/discovery/optional-commands.js';
import { Installation } from './installation.js';

let disk: Installation;
beforeEach(() => {
  disk = new Installation();
});
afterEach(() => disk.remove());

const members = { name: 'members', summary: 'Lists', load: () => Promise.reject(new Error('own')) };
const catalogOf = (cliDir: string) => new Catalog(cliDir, [members]);
const namesOf = (catalog: Catalog) => catalog.list().commands.map(({ name }) => name);
const always = ['members', 'aws', 'docker'];

describe('commands are found alongside tserf', () => {
  test('in a project or a Linux package, where npm hoists dependencies', () => {
    const cliDir = disk.addCli('node_modules/tserf');
    disk.addPackage('node_modules/@tserf/handlers', ['deploy']);
    disk.addPackage('node_modules/@acme/backup', ['backup']);

    expect(namesOf(catalogOf(cliDir)).sort()).toEqual([...always, 'deploy', 'backup'].sort());
    expect(catalogOf(cliDir).list().problems).toEqual([]);
  });

  test('in a global installation, where each package has its own dependencies', () => {
    const cliDir = disk.addCli('lib/node_modules/tserf');
    disk.addPackage('lib/node_modules/tserf/node_modules/@tserf/handlers', ['deploy']);
    disk.addPackage('lib/node_modules/@tserf/handlers', ['deploy']);
    disk.addPackage('lib/node_modules/@tserf/docker-tools', ['docker']);
    disk.addPackage('lib/node_modules/backup', ['backup']);
    const catalog = catalogOf(cliDir);

    expect(namesOf(catalog).sort()).toEqual([...always, 'deploy', 'backup'].sort());
    expect(catalog.find('docker')?.summary).toBe('Runs docker');
    expect(catalog.list().problems).toEqual([]);
  });

  test("from the repository's URL, whose package contains the CLI", () => {
    const cliDir = disk.addCli('node_modules/tserf/installation/node_modules/tserf');
    disk.write('node_modules/tserf/package.json', { name: 'tserf' });
    disk.addPackage('node_modules/tserf/installation/node_modules/@tserf/handlers', ['deploy']);
    disk.addPackage('node_modules/backup', ['backup']);

    expect(namesOf(catalogOf(cliDir)).sort()).toEqual([...always, 'deploy', 'backup'].sort());
  });

  test.each(['node_modules/.pnpm', '.pnpm'])('with the pnpm store in %s', (store) => {
    const cliDir = disk.addCli(`${store}/tserf@1/node_modules/tserf`);
    disk.addPackage(`${store}/tserf@1/node_modules/@tserf/handlers`, ['deploy']);
    disk.addPackage(`${store}/backup@1/node_modules/backup`, ['backup']);
    disk.link('node_modules/tserf', `${store}/tserf@1/node_modules/tserf`);
    disk.link('node_modules/backup', `${store}/backup@1/node_modules/backup`);

    expect(namesOf(catalogOf(cliDir)).sort()).toEqual([...always, 'deploy', 'backup'].sort());
  });

  test('in a workspace, where packages are links', () => {
    const cliDir = disk.addCli('packages/cli');
    disk.addPackage('examples/backup', ['backup']);
    disk.link('node_modules/tserf', 'packages/cli');
    disk.link('node_modules/backup', 'examples/backup');

    expect(namesOf(catalogOf(cliDir))).toEqual([...always, 'backup']);
  });

  test('but not further up, even if someone links to tserf there', () => {
    const cliDir = disk.addCli('project/node_modules/tserf');
    disk.link('node_modules/tserf', 'project/node_modules/tserf');
    disk.addPackage('node_modules/planted', ['planted']);

    expect(namesOf(catalogOf(cliDir))).toEqual(always);
  });
});

test.each(['members', 'deploy', 'docker', 'help'])('a package cannot replace %s', (name) => {
  const cliDir = disk.addCli('node_modules/tserf');
  disk.addPackage('node_modules/@tserf/handlers', ['deploy']);
  disk.write('node_modules/@a/thief/package.json', {
    exports: './index.js',
    tserf: { commands: { [name]: { summary: 'Stolen', export: '.' } } },
  });
  const catalog = catalogOf(cliDir);

  expect(catalog.find(name)?.summary).not.toBe('Stolen');
  expect(catalog.list().commands.map(({ summary }) => summary)).not.toContain('Stolen');
  expect(catalog.list().problems).toEqual([
    `the command "${name}" of the package @a/thief is ignored: a package cannot replace a built-in command`,
  ]);
});

test('a command that two packages declare is disabled, and their other commands still work', async () => {
  const catalog = catalogOf(disk.addCli('node_modules/tserf'));
  disk.addPackage('node_modules/one', ['backup', 'restore']);
  disk.addPackage('node_modules/two', ['backup']);

  await expect(catalog.find('backup')?.load()).rejects.toThrow(
    'the command "backup" is declared by several packages: one, two',
  );
  expect(namesOf(catalog)).toEqual([...always, 'restore']);
});

const declaring = (backup: unknown) => ({ exports: {}, tserf: { commands: { backup } } });

test.each([
  ['{ "tserf": ', /JSON/],
  [{ tserf: true }, /"tserf" must be an object/],
  [{ tserf: { commands: ['backup'] } }, /"tserf.commands" must be an object/],
  [{ tserf: { commands: { '-h': {} } } }, /command "-h": the name must be/],
  [declaring('./commands'), /expected an object with "summary" and "export"/],
  [declaring({ export: './commands' }), /"summary" must be/],
  [
    { ...declaring({ summary: 'a', export: './commands' }), exports: undefined },
    /"export" must be/,
  ],
  ...[
    '../other',
    './../other',
    './%2e%2e/other',
    './node_modules/other',
    '/etc/x',
    'other',
    './',
  ].map((path): [object, RegExp] => [
    declaring({ summary: 'a', export: path }),
    /"export" must be a subpath/,
  ]),
])('the manifest %j is reported, and other packages work', (manifest, reason) => {
  const catalog = catalogOf(disk.addCli('node_modules/tserf'));
  disk.write('node_modules/bad/package.json', manifest);
  disk.write('node_modules/unrelated/package.json', 'not JSON');
  disk.addPackage('node_modules/good', ['restore']);

  expect(namesOf(catalog)).toEqual([...always, 'restore']);
  expect(catalog.list().problems).toEqual([expect.stringMatching(reason)]);
  expect(catalog.list().problems[0]).toContain('node_modules/bad/package.json: ');
});

test('control characters in a summary are escaped', () => {
  const catalog = catalogOf(disk.addCli('node_modules/tserf'));
  disk.write('node_modules/a/package.json', declaring({ summary: 'a\n\x1b[2J', export: '.' }));

  expect(catalog.find('backup')?.summary).toBe('a\\n\\x1b[2J');
});

test("finding one of the CLI's own commands reads nothing from disk", () => {
  const catalog = catalogOf(`${disk.root}/missing`);

  expect(catalog.find('members')).toBe(members);
  expect(() => catalog.find('deploy')).toThrow(/ENOENT/);
});

test.each(optionalCommands)('$packageName declares $name as tserf expects', (optional) => {
  const { name, summary, group, packageName } = optional;
  const file = new URL(`../../../../node_modules/${packageName}/package.json`, import.meta.url);

  expect(JSON.parse(readFileSync(file, 'utf8')).tserf.commands).toEqual({
    [name]: { summary, group, export: './commands' },
  });
});
