import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { recordIo } from '@tserf/command/testing';
import { expect, onTestFinished, test } from 'vitest';
import { configurationFor, readSourceFiles } from '../../src/setup/configuration.js';
import { findPackage } from '../../src/setup/server-package.js';
import { run } from '../support/terminal.js';

function directory(files: Readonly<Record<string, string>>): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-setup-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), text);
  }
  return dir;
}

const configure = async (files: Record<string, string>) =>
  configurationFor('a', 'web-1', await readSourceFiles(directory(files)));

test("a server gets the shared files and its own, but no other server's and no hidden ones", async () => {
  const { files, nodeName } = await configure({
    '.env': '',
    'bin/hook': '',
    'name.yaml': 'node_name: shared',
    'hosts/a/name.yaml': 'node_name: own',
    'hosts/b/other.yaml': 'node_name: other',
  });

  expect(files.map(({ name }) => name)).toEqual(['bin/hook', 'name.yaml']);
  expect(nodeName).toBe('own');
});

test('references in the settings that setup does not read are left to the agent', async () => {
  const { notes } = await configure({ 'a.yaml': 'tags: { home: "${env:HOME}" }' });

  expect(notes).toEqual([expect.stringContaining('${env:HOME} was not checked')]);
});

test.each([
  ['web.yaml', 'tagz: {}', "web.yaml:1:1: 'tagz'"],
  ['web.yaml', 'keyring_file: /keys', "remove 'keyring_file'"],
  ['hosts/a/agent.yaml', '', 'rename hosts/a/agent.yaml'],
  ['trust/operators', '', 'rename trust/operators'],
  ['a b.yaml', '', 'rename a b.yaml'],
  ['a.yaml', 'node_name: ${env:HOME}', "a.yaml:1:1: 'node_name' must be a literal, because setup"],
  ['a.yaml', 'http_addr: ${file:/etc/address}', "'http_addr' must be a literal"],
  ['a.yaml', 'handlers: [{ use: "${env:HOME}" }]', "'handlers[0].use' must be a literal"],
  [
    'a.yaml',
    `tags: { role: "\${env:ROLE}" }
handlers: [{ use: "@tserf/handlers/deploy", where: { role: web }, with: { apps: { a: { image: a } } } }]`,
    "'tags.role' must be a literal",
  ],
])('%s with "%s" is refused', async (name, text, message) => {
  await expect(configure({ [name]: text })).rejects.toThrow(message);
});

test("a site that serves files from outside an app's sandbox gets a note", async () => {
  const sites = {
    'shop.example.com': { service: 'shop', directives: 'handle /static/* {\n  file_server\n}' },
    'blog.example.com': { service: 'blog', directives: '# file_server\nencode gzip' },
  };
  const files = {
    'sites.json': JSON.stringify({ handlers: [{ use: '@tserf/handlers/caddy', with: { sites } }] }),
  };

  const { notes } = await configure(files);

  expect(notes).toEqual([
    expect.stringMatching(
      /^shop.example.com has 'file_server'.*TLS keys.*recipes.md#a-static-site$/,
    ),
  ]);
  expect((await run(['config', 'check', directory(files)])).stderr).toContain(`note: ${notes[0]}`);
});

test.each([
  [true, 'with: { apps: { blog: {}, shop: { image: shop } } }'],
  [true, 'where: { role: web, name: web-.* }, with: { apps: { shop: { image: shop } } }'],
  [false, 'where: { role: db }, with: { apps: { shop: { image: shop } } }'],
  [false, 'where: { zone: east }, with: { apps: { shop: { image: shop } } }'],
  [false, 'with: { apps: { image: { env: { image: shop } } } }'],
])('whether there are containers is %s for %s', async (expected, entry) => {
  const { hasContainers } = await configure({
    'hosts/a/a.yaml': 'tags: { role: web }',
    'apps.yaml': `handlers: [{ use: "@tserf/handlers/deploy", ${entry} }]`,
    'hosts/b/b.yaml':
      'handlers: [{ use: "@tserf/handlers/deploy", with: { apps: { b: { image: b } } } }]',
  });

  expect(hasContainers).toBe(expected);
});

test("a clone's package is used until the code is newer", async () => {
  const clone = directory({
    'packages/cli/dist/main.js': '',
    'tools/release/package.mjs': 'console.error("no nfpm"); process.exit(1)',
    'dist/tserf-x64.deb': '',
    'dist/SHA256SUMS': '',
  });
  const environment = { io: recordIo().io, cliDir: join(clone, 'packages/cli') };
  const find = () => findPackage('x64.deb', undefined, environment);

  expect(await find()).toMatchObject({ source: join(clone, 'dist/tserf-x64.deb') });
  utimesSync(join(clone, 'dist/SHA256SUMS'), 1, 1);
  await expect(find()).rejects.toThrow(/cannot build tserf-x64.deb.*no nfpm/s);
});

test('a package may have been renamed', async () => {
  const given = join(directory({ 'tserf-x64-old.deb': '' }), 'tserf-x64-old.deb');

  expect(await findPackage('x64.deb', given, recordIo())).toMatchObject({ source: given });
});

test('a package for another system is refused', async () => {
  const given = join(directory({ 'tserf-x64.deb': '' }), 'tserf-x64.deb');

  await expect(findPackage('arm64.deb', given, recordIo())).rejects.toThrow(
    'named like tserf-arm64.deb',
  );
});

test.each([
  ['root@a', 'write each server as ssh://'],
  ['ssh://a -install=caddy,ssh-', '"ssh-" is not a package name'],
  ['ssh://a ssh://b -bind=10.0.0.5', 'one server at a time'],
])('tserf setup %s is a usage error', async (line, message) => {
  expect((await run(['setup', ...line.split(' ')])).stderr).toContain(message);
});
