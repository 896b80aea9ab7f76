import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { titleOf } from '../../src/main/process-title.js';
import { moduleUrl } from '../../src/plugins/load-plugin.js';
import { FakeCluster } from './fake-cluster.js';

let cluster: FakeCluster;
beforeEach(() => {
  cluster = new FakeCluster();
});
afterEach(() => cluster.end());

function write(path: string, content: string | object): void {
  const file = join(cluster.dir, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
}

test.each([
  [
    { main: 'dist/index.js' },
    'the package acme is installed, but lacks its main file (build it first)',
  ],
  [
    { exports: './dist/index.js' },
    /acme is installed, but lacks \S+dist.index.js \(build it first\)/,
  ],
])("a package that isn't built says so: %j", (manifest, message) => {
  write('node_modules/acme/package.json', { name: 'acme', ...manifest });

  expect(() => moduleUrl('acme', cluster.dir)).toThrow(message);
});

test("Yarn's Plug'n'Play is named as the reason that a package can't be found", () => {
  write('.pnp.cjs', '');

  expect(() => moduleUrl('acme', cluster.dir)).toThrow('set "nodeLinker: node-modules"');
});

test('a package has a version, and a file in a project has none', async () => {
  const source = 'export default { name: "x", onUser() {} };';
  write('package.json', { name: 'project', version: '9.0.0' });
  write('own.mjs', source);
  write('node_modules/acme/package.json', { name: 'acme', version: '1.2.3', main: 'index.mjs' });
  write('node_modules/acme/index.mjs', source);

  await cluster.handlers.configure({
    eventHandlers: [],
    eventHandlerTimeoutMs: undefined,
    handlers: ['acme', './own.mjs'].map((use) => handlerConfig({ use, name: use }, cluster.dir)),
  });

  expect(cluster.handlers.states().map(({ version }) => version)).toEqual(['1.2.3', undefined]);
});

test('an onSchedule that nothing will call is a warning', async () => {
  await cluster.configure('tick.mjs', 'setup: () => ({ onSchedule() {} })');

  await cluster.logged(
    "WARN agent: onSchedule of plugin 'probe' is never called: set 'every' or 'cron' in its entry, or pass -every to tserf dev",
  );
  expect(cluster.handlers.states()).toMatchObject([{ state: 'idle' }]);
});

test.each([
  [['-encrypt', 'KEY', '-node=a'], '-encrypt *** -node=a'],
  [['--encrypt=KEY'], '--encrypt=***'],
  [['-rpc-auth=TOKEN', '-rpc-auth', 'TOKEN'], '-rpc-auth=*** -rpc-auth ***'],
  [['-retry-join=provider=x token=T', '-join', 'provider=y token=T'], '-retry-join=*** -join ***'],
])('the process title hides the secrets in %j', (args, shown) => {
  expect(titleOf(['agent', ...args])).toBe(`tserf agent ${shown}`);
});
