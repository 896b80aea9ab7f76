// @module-tag ci
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type CheckFilesOptions, checkConfigFiles } from '../../../src/main/config/check-files.js';

// Plugins are loaded in threads, which take a while to start from source on a busy machine.
vi.setConfig({ testTimeout: 240_000 });

let dir: string;
beforeEach(() => {
  vi.stubEnv('TSERF_TRUSTED_NETWORK', 'true');
  dir = mkdtempSync(join(tmpdir(), 'tserf-check-state-'));
  write(
    'counter.mjs',
    `export default {
      name: 'counter',
      onUser() {},
      async checkState({ stateFile, refuse }) {
        const format = { version: 2, kind: 'record', schema: { parse: Number }, empty: 0 };
        const { salvaged } = await stateFile('count.json', format);
        if (salvaged === 13) refuse('13 is unlucky');
        if (salvaged === 14) throw new Error('a bug');
      },
    };`,
  );
});
afterEach(() => vi.unstubAllEnvs());
afterEach(() => rmSync(dir, { recursive: true }));

function write(name: string, text: string): void {
  mkdirSync(dirname(join(dir, name)), { recursive: true });
  writeFileSync(join(dir, name), text);
}

const store = (place: string, version: number, data: number) =>
  write(`data/${place}/count.json`, JSON.stringify({ version, data }));

async function check(settings: string, options: CheckFilesOptions = {}) {
  write('agent.yaml', `handlers: [{ use: ./counter.mjs, name: visits }]\n${settings}`);
  const defaultDataDir = join(dir, 'data');
  const [report] = await checkConfigFiles([join(dir, 'agent.yaml')], {
    defaultDataDir,
    ...options,
  });
  return report;
}

test("a plugin checks its own handler's state on this node, but not for another machine", async () => {
  store('web/visits', 1, 1);
  store('web/counter', 3, 1);
  store('db/visits', 3, 1);

  expect((await check('node_name: web'))?.problems).toEqual([
    expect.stringMatching(/web.visits.count.json: this version cannot use it: an older version/),
  ]);
  expect((await check('node_name: web', { isForOtherHost: true }))?.problems).toEqual([]);
});

test('a plugin can refuse, and its failure is only a note', async () => {
  store('web/visits', 2, 13);
  store('db/visits', 2, 14);

  expect((await check('node_name: web'))?.problems).toEqual([expect.stringContaining('unlucky')]);
  expect(await check('node_name: db')).toMatchObject({
    problems: [],
    notes: [expect.stringMatching(/was not checked: a bug/)],
  });
});

test("if only the agent knows the node's name, the state of every name is checked", async () => {
  store('web%201/visits', 1, 1);
  write('data/.node-name', '');

  expect((await check(`node_name: \${env:TSERF_TEST_UNSET}`))?.problems).toHaveLength(1);
});

test('a data_dir that is missing is not created, and one that cannot be read is a note', async () => {
  expect(await check('')).toMatchObject({ problems: [], notes: [] });
  expect(readdirSync(dir)).not.toContain('data');

  write('data', '');
  expect(await check('')).toMatchObject({
    problems: [],
    notes: [expect.stringMatching(/^the state in .*data was not checked/)],
  });
});

test('a variable that the agent would refuse fails the check', async () => {
  vi.stubEnv('TSERF_EPHEMERAL', '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  write('agent.yaml', 'node_name: web');

  await expect(checkConfigFiles([join(dir, 'agent.yaml')], {})).rejects.toThrow('TSERF_EPHEMERAL');
});
