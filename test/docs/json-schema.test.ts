// @module-tag ci
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Ajv } from 'ajv';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { call, tserf } from '../harness/agents.ts';
import { blocksOf, exampleConfigs, pages, root } from '../harness/pages.ts';

/* Checks the published JSON Schema the way an editor uses it. */

const published = readFileSync(join(root, 'packages/cli/tserf.schema.json'), 'utf8');
const validate = new Ajv({ strictTypes: false, validateFormats: false }).compile(
  JSON.parse(published),
);

/** Returns the location of the first error, or `undefined` if the configuration is valid. */
function errorIn(config: unknown): string | undefined {
  if (validate(config)) return undefined;
  const [{ instancePath = '', params = {} } = {}] = validate.errors ?? [];
  const key = params['additionalProperty'] ?? params['missingProperty'];
  return key === undefined ? instancePath : `${instancePath}/${key}`;
}

const using = (plugin: string, options: string) => ({
  handlers: [{ use: `@tserf/handlers/${plugin}`, with: parse(options) }],
});

test('tserf config schema prints the published file', async () => {
  expect((await call(tserf, 'config', 'schema')).stdout).toBe(published);
});

test('every configuration in the documentation and the examples is valid', () => {
  const configs = [
    ...pages
      .flatMap(blocksOf)
      .filter(({ language }) => language === 'yaml')
      .map(({ page, line, text }) => ({ source: `${page}:${line}`, text })),
    ...exampleConfigs().map((source) => ({ source, text: readFileSync(source, 'utf8') })),
  ];
  expect(configs.filter(({ text }) => text.includes('@tserf/handlers/')).length).toBeGreaterThan(
    20,
  );

  for (const { source, text } of configs) expect(errorIn(parse(text)), source).toBeUndefined();
});

test.each([
  ['deploy', 'apps: { shop: { run: x, helth: y } }', '/apps/shop/helth'],
  ['deploy', 'apps: { shop: { run: x, keep: 1 } }', '/apps/shop/keep'],
  ['deploy', 'apps: { shop: { run: x, health: { every: 5 } } }', '/apps/shop/health/every'],
  ['deploy', 'unsigned: yes', '/unsigned'],
  ['config-push', 'files: [{ reload: x }]', '/files/0/path'],
  ['config-push', 'files: [{ path: relative }]', '/files/0/path'],
  ['dns', 'ttl: 10', '/ttl'],
  ['exec', 'command_timeout: 1 hour', '/command_timeout'],
  ['load-balancer', 'haproxy: { socket: /run/admin.sock }', '/haproxy/backend'],
  ['cache-pool', 'redis: 1', '/redis'],
  ['notify', 'mail: { server: "smtp://mail", from: a, too: b }', '/mail/to'],
  ['uptime', 'checks: { web: 80 }', '/checks/web'],
  ['uptime', 'apps: {}', '/apps'],
])('%s rejects %s', (plugin, options, location) => {
  expect(errorIn(using(plugin, options))).toBe(`/handlers/0/with${location}`);
});

test("a file may set only some of a plugin's options, because files are merged", () => {
  expect(errorIn(using('dns', 'ttl: 5s'))).toBeUndefined();
});

test('other plugins may have any options', () => {
  expect(errorIn({ handlers: [{ use: './mine.js', with: { ttl: 10 } }] })).toBeUndefined();
});
