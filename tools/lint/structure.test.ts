import { expect, test } from 'vitest';
import { structureProblems } from './structure/problems.mjs';

/**
 * Checks a repository that has these files, plus the `config-push` plugin and an agent entry point,
 * and returns its problems.
 */
function problemsOf(given: Readonly<Record<string, string>>): string[] {
  const files: Record<string, string> = {
    'packages/handlers/src/config-push/index.ts': '',
    'packages/agent/package.json': JSON.stringify({ exports: { '.': './src/index.ts' } }),
    'packages/agent/src/index.ts': '',
    ...given,
  };
  return structureProblems(Object.keys(files), (file) => files[file] ?? '');
}

test('import cycles between directories are reported at any depth, including type imports', () => {
  const oneWay = {
    'packages/core/src/engine/files/a.ts': "import '../thread/b.js'; import '../thread/d.js';",
    'packages/core/src/engine/files/c.ts': '',
    'packages/core/src/engine/thread/b.ts': '',
    'packages/core/src/engine/thread/d.ts': '',
  };
  const back = {
    'packages/core/src/engine/thread/e.ts': "import type { C } from '../files/c.js';",
  };

  expect(problemsOf(oneWay)).toEqual([]);
  expect(problemsOf({ ...oneWay, ...back })).toEqual([
    expect.stringMatching(
      /import each other: files\/, thread\/\n.*thread\/e\.ts:1 imports .*c\.ts$/,
    ),
  ]);
});

test('import cycles between files are reported, including dynamic imports', () => {
  const problems = problemsOf({
    'packages/core/src/net/a.ts': "export * from './b.js';",
    'packages/core/src/net/b.ts': "await import('./a.js');",
  });

  expect(problems).toEqual([expect.stringContaining('these files import each other')]);
});

test('a file at the root of src must be an entry point', () => {
  expect(problemsOf({ 'packages/agent/src/retry.ts': '' })).toEqual([
    expect.stringContaining('retry.ts is not an entry point'),
  ]);
});

test.each([
  ['packages/agent/src/node/a.ts', "import '@tserf/rollout';", 'is not allowed in agent'],
  [
    'packages/command/src/rpc/a.ts',
    "import type { A } from '@tserf/agent';",
    'is not allowed in command',
  ],
  [
    'packages/client/src/rpc/a.ts',
    "import '../../../core/src/net/ip.js';",
    'is outside of this package',
  ],
  [
    'packages/handlers/src/dns/a.ts',
    "import '@tserf/core/internal';",
    'is not part of the plugin API',
  ],
  ['packages/rollout/src/engine/a.ts', "import '@tserf/agent';", 'is not part of the plugin API'],
  ['packages/handlers/src/dns/a.ts', "import { Cluster } from '@tserf/core';", 'is for types only'],
  ['examples/flags/a.js', "import '@tserf/client/protocol';", 'is not a public entry point'],
  [
    'examples/flags/a.js',
    "import '../../packages/core/dist/index.js';",
    'is not a public entry point',
  ],
])('%s may not contain %s', (file, text, reason) => {
  expect(problemsOf({ [file]: text })).toEqual([expect.stringContaining(reason)]);
});

test('a plugin may import the plugin API, and types of the core', () => {
  const text = "import '@tserf/agent/plugin'; import type { Tags } from '@tserf/core';";

  expect(problemsOf({ 'packages/handlers/src/dns/a.ts': text })).toEqual([]);
});

test.each(["name === 'config-push'", 'const configPushQuery = 1', 'ask(`_serf_config_push`)'])(
  'the agent may not name a plugin, as in %s',
  (text) => {
    expect(problemsOf({ 'packages/agent/src/node/a.ts': text })).toEqual([
      expect.stringContaining('names the plugin config-push'),
    ]);
  },
);

test('comments and help texts may give a plugin as an example', () => {
  const text = "// As in config-push.\nconst help = 'A plugin such as config-push.';";

  expect(problemsOf({ 'packages/agent/src/node/a.ts': text })).toEqual([]);
});
