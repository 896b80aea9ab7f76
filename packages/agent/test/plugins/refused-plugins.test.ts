import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import type { Handlers } from '../../src/handlers/handlers.js';
import { checkOptions, moduleUrl } from '../../src/plugins/load-plugin.js';
import { FakeCluster } from './fake-cluster.js';

let cluster: FakeCluster;
let dir: string;
let handlers: Handlers;

beforeEach(() => {
  cluster = new FakeCluster();
  ({ dir, handlers } = cluster);
});
afterEach(() => cluster.end());

const configure: FakeCluster['configure'] = (...entry) => cluster.configure(...entry);
const use: FakeCluster['use'] = (...entry) => cluster.use(...entry);

describe('a plugin that cannot be used is refused, and the old configuration stays', () => {
  test.each([
    ['export default 7;', /is not a handler plugin \(expected export default defineHandler/],
    ['export default { onUser() {} };', /^invalid plugin '\.\/bad\.mjs': 'name' is missing$/],
    [
      'throw Object.assign(new Error("no /y.js from /x.ts"), { code: "ERR_MODULE_NOT_FOUND", url: "y" });',
      / \(import a file by its real name, /,
    ],
    [
      'export default { name: "x", onUser() {}, platforms: ["aix"] };',
      /^the plugin 'x' does not run on (Linux|macOS) \(remove it/,
    ],
    [
      `export default { name: "x", onUser() {}, platforms: ["!${process.platform}"] };`,
      /^the plugin 'x' does not run on /,
    ],
    [
      'export default { name: "x", onUser() {}, platforms: ["windows"] };',
      /'platforms' must list values of process\.platform/,
    ],
    ['export const = 1;', /^cannot load '\.\/bad\.mjs': /],
    ['const a = 1;\nnothing();', /: nothing is not defined \(line 2\)$/],
    ['process.exit(0);', /^cannot load '\.\/bad\.mjs': a plugin must not call process\.exit/],
    ['throw { status: 500 };', /^cannot load '\.\/bad\.mjs': \{ status: 500 \}$/],
    [
      'export default { name: "x", onUser() {}, options: { port: 1 } };',
      /'options' must be a schema/,
    ],
    ['export default { name: "x", onUser() {}, on: "user" };', /'on' must be a list of events$/],
    ['export default { name: "x", onUser() {}, on: ["user:a,user:b"] };', /is read as one event/],
    [
      'export default { name: "x", onUser() {}, on: ["deploy"] };',
      /unknown event 'deploy' in 'on' \(expected \*, user, /,
    ],
    [
      'export default { name: "x", onUser() {}, onMember() {} };',
      /unknown key 'onMember', did you mean 'onMembers'\?$/,
    ],
    [
      'export default { name: "x" };',
      /it must define at least one of the functions setup, onMembers, /,
    ],
    [
      'export default { name: "x", onUser() {}, on: ["query:a"] };',
      /'on' includes 'query:a', but there is no onQuery function$/,
    ],
    [
      'export default { name: "x", onUser() {}, options: { "~standard": { validate() { throw 1; } } } };',
      /^the plugin 'x' failed to validate its options: 1$/,
    ],
    ['export default { name: "x", onUser() {} };', /^the plugin 'x' has no options$/],
  ])('%s', async (source, message) => {
    await configure('probe.mjs', 'onUser() {}');
    writeFileSync(join(dir, 'bad.mjs'), source);

    await expect(use('bad.mjs', { with: { port: 1 } })).rejects.toThrow(message);

    expect(handlers.states()).toMatchObject([{ name: 'probe' }]);
  });

  test.each([
    ['./none.js', /^there is no file .*none\.js$/],
    ['./', /^'\.\/' is a directory \(specify a module in it, such as \.\/index\.js\)$/],
    [
      '@tserf/none/dns',
      /^'@tserf\/none\/dns' is not installed next to tserf or in \S+ \(for a file, /,
    ],
    ['uptime', /^'uptime' is not installed .* \(did you mean "@tserf\/handlers\/uptime"\?\)$/],
    ['config_push', 'did you mean "@tserf/handlers/config-push"?'],
    ['dns', 'did you mean "@tserf/handlers/dns"?'],
    ['@tserf/deploy', 'did you mean "@tserf/handlers/deploy"?'],
    ['@tserf/handlers/deplyo', 'did you mean "@tserf/handlers/deploy"?'],
    ['haproxy', /"@tserf\/handlers\/NAME" with one of cache-pool, .*, notify, uptime\)$/],
    ['announce.js', /^there is no package 'announce\.js' \(for a file, write \.\/announce\.js\)$/],
    ['fs', /^the package fs has no plugin 'fs' /],
    ['node:fs', /^'node:fs' is neither the name of a package nor a path/],
    ['semver/../yaml/bin.mjs', /is neither the name of a package nor a path/],
    ['semver\t/.\t./yaml/bin.mjs', /is neither the name of a package nor a path/],
    ['semver/%2e%2e/yaml/bin.mjs', /is neither the name of a package nor a path/],
    ['semver/a\\..\\..\\yaml/bin.mjs', /is neither the name of a package nor a path/],
    ['yaml/dns', /^the package yaml has no plugin 'yaml\/dns' \(for a file/],
  ])('%s', async (name, message) => {
    const configured = handlers.configure({
      eventHandlers: [],
      eventHandlerTimeoutMs: undefined,
      handlers: [handlerConfig({ use: name }, dir)],
    });

    await expect(configured).rejects.toThrow(message);
  });
});

describe("a plugin's range of tserf versions", () => {
  function usePluginThatNeeds(range: string): Promise<void> {
    const manifest = { peerDependencies: { '@tserf/agent': range } };
    writeFileSync(join(dir, 'package.json'), JSON.stringify(manifest));
    writeFileSync(join(dir, 'ranged.mjs'), 'export default { name: "ranged", onUser() {} };');
    return use('ranged.mjs');
  }

  test.each(['^0.1.0', '>=0.1.0'])('%s admits later versions', async (range) => {
    await usePluginThatNeeds(range);

    expect(handlers.states()).toMatchObject([{ name: 'ranged' }]);
  });

  test.each(['~0.1.0', '0.1.0', '^0.1.0 <0.2', '^0.99.0'])('%s excludes this one', (range) =>
    expect(usePluginThatNeeds(range)).rejects.toThrow(`it needs @tserf/agent ${range}, but`),
  );
});

test('a package in a directory above the configuration does not replace an installed one', () => {
  const planted = join(dir, 'node_modules', '@tserf', 'handlers');
  mkdirSync(planted, { recursive: true });
  writeFileSync(join(planted, 'package.json'), '{ "exports": { "./uptime": "./index.js" } }');
  writeFileSync(join(planted, 'index.js'), '');

  expect(moduleUrl('@tserf/handlers/uptime', join(dir, 'private'))).not.toContain(planted);
});

describe('a package that is not installed next to the agent', () => {
  const manifest = '{ "name": "acme", "exports": "./index.js" }';
  function writePackage(packageDir: string): string {
    mkdirSync(packageDir, { recursive: true });
    writeFileSync(join(packageDir, 'package.json'), manifest);
    writeFileSync(join(packageDir, 'index.js'), '');
    return packageDir;
  }

  test.each([
    ['in a node_modules above the configuration', 'node_modules/acme'],
    ['if it contains the configuration', '.'],
  ])('is found %s', (_, path) => {
    const packageDir = writePackage(join(dir, path));

    expect(moduleUrl('acme', join(dir, 'private'))).toContain(join(packageDir, 'index.js'));
  });

  // Only root can create files for another user.
  describe.runIf(process.geteuid?.() === 0)('in a world-writable directory', () => {
    test.each([
      ['node_modules', 'node_modules/acme'],
      ['package.json', '.'],
    ])("is not taken from another user's %s", (planted, path) => {
      chmodSync(dir, 0o1777);
      writePackage(join(dir, path));
      chownSync(join(dir, planted), 12_345, 12_345);

      expect(() => moduleUrl('acme', join(dir, 'private'))).toThrow("'acme' is not installed");
      const own = writePackage(join(dir, 'private', 'node_modules', 'acme'));
      expect(moduleUrl('acme', join(dir, 'private'))).toContain(own);
    });
  });
});

test('a misspelled key inside an option is reported once, with the key that is missing', async () => {
  const options = z.object({ apps: z.record(z.string(), z.strictObject({ root: z.string() })) });

  const checked = checkOptions({ name: 'x', options }, { apps: { shop: { rot: '/' }, blog: {} } });

  await expect(checked).rejects.toMatchObject({
    problems: [
      { path: ['apps', 'shop', 'rot'], message: "unknown key, did you mean 'root'?" },
      { path: ['apps', 'blog', 'root'] },
    ],
  });
});
