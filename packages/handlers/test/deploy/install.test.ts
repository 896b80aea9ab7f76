// test/apps/systemd/install.test.ts runs `install` under systemd.

import { execFileSync } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { readProgram, withArguments } from '../../src/deploy/app/shell-program.js';
import {
  type Fingerprint,
  planInstall,
  resultNameOf,
} from '../../src/deploy/supervised/install-plan.js';
import { readTree, testDir, writeTree } from '../shared/files.js';

const fingerprint: Fingerprint = {
  run: 'bundle install',
  inputs: [
    ['Gemfile', 'a'],
    ['Gemfile.lock', 'b'],
  ],
  env: [['RAILS_ENV', 'production']],
};

const last = { name: 'old', version: '1.0', fingerprint };

test.each<[string, Partial<Fingerprint>]>([
  ['its command changed', { run: 'bundle' }],
  [
    'Gemfile.lock changed',
    {
      inputs: [
        ['Gemfile', 'a'],
        ['Gemfile.lock', 'c'],
      ],
    },
  ],
  ['Gemfile changed', { inputs: [['Gemfile.lock', 'b']] }],
  ['env.CC changed', { env: [...fingerprint.env, ['CC', '']] }],
])('it runs again because %s', (reason, change) => {
  expect(planInstall({ ...fingerprint, ...change }, last)).toEqual({
    action: 'run',
    reason,
  });
});

test('the last result is reused, whatever the order of the inputs', () => {
  expect(planInstall({ ...fingerprint, inputs: fingerprint.inputs.toReversed() }, last)).toEqual({
    action: 'reuse',
    name: 'old',
    reason: 'it ran with the same inputs for 1.0',
  });
});

test("nodes agree on a result's name, but never take that of another result", () => {
  const name = resultNameOf(fingerprint, []);

  expect(resultNameOf({ ...fingerprint, env: [] }, [])).toBe(name);
  expect(resultNameOf(fingerprint, [name])).not.toBe(name);
});

test.each([{ dir: '/srv/shop' }, { image: 'shop' }])('it is refused for %o', (entry) => {
  const apps = { shop: { ...entry, install: { run: 'make', inputs: [] } } };

  expect(() => optionsSchema.parse({ apps })).toThrow("is only for apps with 'run'");
});

describe('linking a result', () => {
  type Tree = Record<string, string>;

  function link(result: Tree, release: Tree, inputs: readonly string[] = []) {
    const from = testDir();
    const to = testDir();
    writeTree(from, result);
    writeTree(to, release);
    const script = withArguments(readProgram('link-dependencies.sh'), [
      from,
      to,
      'tmp',
      '--',
      ...inputs,
    ]);
    execFileSync('sh', ['-c', script], { stdio: 'pipe' });
    return { from, to };
  }

  test("links the entries of each new directory, also inside the release's own", () => {
    const { from, to } = link(
      { 'web app/node_modules/.bin/vite': '', '.venv/-lib/six.py': '' },
      { 'web app/index.js': '' },
    );

    for (const path of ['web app/node_modules/.bin', '.venv/-lib'])
      expect(readlinkSync(`${to}/${path}`)).toBe(`${from}/${path}`);
    expect(readdirSync(`${to}/web app`)).toEqual(['index.js', 'node_modules']);
  });

  test('copies single files, and the inputs that the command has updated', () => {
    const result = { 'locks/one': 'new', '.pnp.cjs': 'code', alias: '→ .pnp.cjs' };

    expect(readTree(link(result, { 'locks/one': 'old' }, ['locks']).to)).toEqual(result);
  });

  test('refuses to mix the result with dependencies that the release has brought', () => {
    expect(() => link({ 'venv/six.py': '' }, { 'venv/six.py': '' }, ['v'])).toThrow(
      "'install' has created venv/six.py, which the release has too",
    );
  });

  test('refuses to put read-only links into a directory that has to be writable', () => {
    expect(() => link({ 'tmp/cache/seed': '' }, {})).toThrow("'install' cannot create tmp");
  });

  test('never writes through a link, such as that of a shared directory', () => {
    const shared = testDir();

    expect(() => link({ 'data/seed': '' }, { data: `→ ${shared}` }, ['data'])).toThrow(
      'has created data,',
    );
    expect(readdirSync(shared)).toEqual([]);
  });
});
