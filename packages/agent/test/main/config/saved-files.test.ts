// Configuration files as people save them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as z from 'zod';
import { duration } from '../../../src/config/duration-schema.js';
import { isPlugin } from '../../../src/handlers/handler-config.js';
import { cronProblem } from '../../../src/handlers/schedule/cron.js';
import { selectHandlers } from '../../../src/handlers/select-handlers.js';
import { readConfig, readSettings } from '../../../src/main/config/resolve-config.js';
import { defineHandler } from '../../../src/plugins/define-handler.js';
import { loadPlugin, registerPlugin } from '../../../src/plugins/load-plugin.js';

function flagsFor(files: Readonly<Record<string, string | Buffer>>) {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-saved-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content);
  return { configPaths: [dir] };
}

const tagsYaml = 'tags:\r\n  city: Zürich\r\n';

test.each<[string, Record<string, string | Buffer>]>([
  ['UTF-16', { 'a.yaml': Buffer.from(`\ufeff${tagsYaml}`, 'utf16le') }],
  ['big-endian UTF-16', { 'a.yaml': Buffer.from(`\ufeff${tagsYaml}`, 'utf16le').swap16() }],
  [
    'Latin-1 in a comment',
    { 'a.yaml': Buffer.concat([Buffer.from(tagsYaml), Buffer.from('role: "" # ü', 'latin1')]) },
  ],
  ['lone carriage returns', { 'a.yaml': `# a\r${tagsYaml.replaceAll('\n', '')}` }],
  ['an uppercase name', { 'WEB.YAML': tagsYaml }],
  ["macOS's metadata", { 'web.yaml': tagsYaml, '._web.yaml': '\0\x05\x16\x07' }],
  ['a file with only comments', { 'a.yaml': tagsYaml, 'b.yaml': '---\n# Nothing yet.\n' }],
])('a directory with %s is read like a clean one', async (_, files) => {
  expect((await readSettings(flagsFor(files))).tags).toEqual({ city: 'Zürich' });
});

test.each<[string, string | Buffer, string]>([
  ['a.yaml', Buffer.from(tagsYaml, 'latin1'), 'a.yaml:2:10: the line is not UTF-8'],
  ['a.yaml', Buffer.from('role: |\n  a #3 Zürich', 'latin1'), 'a.yaml:2:9: the line is not UTF-8'],
  ['a.yaml', 'tags: { dc\u200b: eu }', 'a.yaml:1:11: the line has an invisible character'],
  ['a.yaml', 'role: web\u00a0', 'a.yaml:1:10: the line has an invisible character'],
  ['a.yaml', 'tags:\n\u00a0\u00a0role: web\n', 'a.yaml:2:1: replace the no-break spaces'],
  ['a.yaml', 'tags:\n  \u00a0role: web\n', 'a.yaml:2:3: replace the no-break spaces'],
  ['a.yaml', 'tags:\n  role:\u00a0web\n  a: b', 'a.yaml:2:8: replace the no-break spaces'],
  ['a.yaml', 'retry_interval: 14d', 'use 336h'],
  [
    'a.json',
    '{"tags": {\n  // what it does\n  "role": "web"}}',
    'a.json:2:3: JSON has no comments',
  ],
  ['a.json', '{"snapshot_path": "C:\\Program Files"}', 'a.json:1:22: invalid escape'],
  ['a.json', '{"role": "a"\n "bind": "b"}', 'a.json:2:2: a comma or a colon is missing'],
  ['a.json', '{"role": "a",}', 'a.json:1:14: remove the comma'],
  ['a.json', 'role: web', 'the name of a YAML file must end in .yaml'],
])('%s with %j is refused with the cause', async (name, content, message) => {
  await expect(readSettings(flagsFor({ [name]: content }))).rejects.toThrow(message);
});

test("a script's arguments are the text that is written", async () => {
  const flags = flagsFor({ 'a.yaml': 'handlers: [{ on: user, script: [sleep, 0.50, false] }]' });

  expect((await readSettings(flags)).handlers).toMatchObject([
    { script: ['sleep', '0.50', 'false'] },
  ]);
});

test('a plugin gets text as it is written wherever it expects text, also from merged entries', async () => {
  const options = z.strictObject({
    env: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]).transform(String)),
    items: z.array(z.strictObject({ name: z.string() })),
    ratio: z.number(),
    overlap: z.boolean(),
    batch: z.union([z.int(), z.string()]),
    body: z.unknown(),
    every: duration(),
    share: z.union([z.number(), z.string().regex(/%$/)]),
    pair: z.tuple([z.enum(['1.10']), z.object({}).catchall(z.string())]),
  });
  const { use, release } = registerPlugin(defineHandler({ name: 'sample', options, onUser() {} }));
  onTestFinished(release);
  const entry = (rest: string) => `handlers: [{ use: "${use}", ${rest} }]`;
  const flags = flagsFor({
    'a.yaml': entry('with: { items: [{ name: 8 }], batch: 2, every: 1s }'),
    'b.yaml': entry(
      'with: { items: [{ name: 007 }], ratio: 0.50, overlap: False, body: [1.10, 1234567890123456789], share: 0.50, pair: [1.10, { a: 007 }] }',
    ),
    'c.yaml': entry(
      'where: { name: ".*" }, with: { env: { V: 1.10, ID: 1234567890123456789, B: False } }',
    ),
  });

  const { handlers } = await selectHandlers((await readConfig(flags)).handlers, {
    name: 'a',
    tags: {},
  });
  const runs = handlers[0]?.config.runs ?? '';

  expect(isPlugin(runs) && (await loadPlugin(runs)).options).toEqual({
    env: { V: '1.10', ID: '1234567890123456789', B: 'False' },
    items: [{ name: '8' }, { name: '007' }],
    ratio: 0.5,
    overlap: false,
    batch: 2,
    body: [1.1, '1234567890123456789'],
    share: 0.5,
    pair: ['1.10', { a: '007' }],
    every: 1_000,
  });
});

test.each(['BST', 'ast', 'EST'])('the time zone %s is refused, unless it is stored', (zone) => {
  expect(cronProblem('@daily', zone)?.message).toContain('is ambiguous');
  expect(cronProblem('@daily', zone, 'stored')).toBeUndefined();
});

test.each(['UTC', 'GMT', 'CET', 'Europe/London'])('the time zone %s is accepted', (zone) => {
  expect(cronProblem('@daily', zone)).toBeUndefined();
});
