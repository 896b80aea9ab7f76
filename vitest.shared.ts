import { hash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { Plugin } from 'vitest/config';
import { engineProgramModule } from './tools/build/engine-program.mjs';
import { root, testTempDir } from './tools/build/setup.mjs';
import { needs } from './tools/test/needs.mjs';
import { isAfter, runs } from './tools/test/runs.mjs';

// Nx sets this, and it would change the output of the processes that tests start.
delete process.env['FORCE_COLOR'];
// npm passes this on from our .npmrc, but tests must install packages as users do.
delete process.env['npm_config_ignore_scripts'];
process.env['TMPDIR'] = testTempDir();
// A command that finds no agent must not fall back to the developer's real cluster.
process.env['TSERF_CLUSTER_FILE'] = 'none';

/** Set by `npm test`. The tests of later runs are skipped. */
const lastRun = runs.find((run) => run === process.env['TSERF_TEST_RUN']) ?? 'ci';

/** Everything that a test can declare. See docs/internals/testing.md. */
export const tags = [
  ...runs.map((name) => ({
    name,
    ...(isAfter(name, lastRun) && { skip: true }),
    ...(isAfter(name, 'ci') && { timeout: 900_000 }),
  })),
  { name: 'serial' },
  ...Object.keys(needs).map((name) => ({ name: `needs/${name}` })),
];

const isEngineProgram = (path: string) => path.endsWith('/engine/thread/engine-program.ts');

/**
 * Bundles the engine worker as the build does. Loading it from TypeScript would take eight times as
 * much CPU time per node.
 */
const bundledEngine: Plugin = {
  name: 'bundled-engine',
  load: (path) =>
    isEngineProgram(path)
      ? engineProgramModule(path.replace(/engine-program\.ts$/, 'engine-thread.ts'))
      : undefined,
};

/**
 * Vitest caches a compiled module by its own text. But its imports are resolved through the
 * packages' `exports`, and the engine's bundle depends on a hundred other files.
 */
const cacheKeys: Plugin = {
  name: 'cache-keys',
  configureVitest({ defineCacheKeyGenerator: defineKey }) {
    const manifests = readdirSync(join(root, 'packages'))
      .map((name) => join(root, 'packages', name, 'package.json'))
      .filter(existsSync)
      .map((path) => readFileSync(path, 'utf8'));
    const key = hash('sha1', manifests.join());
    defineKey(({ id }) => (isEngineProgram(id) ? false : key));
  },
};

/** Makes tests load all workspace packages from source, including in workers. */
export const fromSource = {
  plugins: [bundledEngine, cacheKeys],
  // Vite's default conditions include `module`, which resolves to the AWS SDK's bundler-only files.
  ssr: { resolve: { conditions: ['@tserf/source', 'node'] } },
  test: {
    include: ['test/**/*.test.ts'],
    tags,
    // Reuse workers across files. Starting one per file takes four times as long as the tests
    // themselves.
    isolate: false,
    // Compiling a file's imports again would often take longer than its tests.
    fsModuleCache: true,
    setupFiles: ['check-needs.ts', 'fresh-modules.ts'].map((name) =>
      join(root, 'tools/test', name),
    ),
    // Many tests wait for timers or processes, so keeping all cores busy takes extra workers.
    maxWorkers: availableParallelism() + 2,
    // Generous because test machines are often under load. These timeouts only catch hung tests.
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 30_000 } },
    // Workers started by the code under test run outside Vite, and inherit this flag.
    execArgv: ['--import', new URL('./tools/run/ts-in-workers.mjs', import.meta.url).href],
  },
};
