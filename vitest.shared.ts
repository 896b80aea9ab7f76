import { availableParallelism } from 'node:os';
import { engineProgramModule } from './tools/build/engine-program.mjs';
import { testTempDir } from './tools/build/setup.mjs';
import { isNightly, skipsSlowTests } from './tools/test/suites.mjs';

// Nx sets this, and it would change the output of the processes that tests start.
delete process.env['FORCE_COLOR'];
process.env['TMPDIR'] = testTempDir();
// A command that finds no agent must not fall back to the developer's real cluster.
process.env['TSERF_CLUSTER_FILE'] = 'none';

/**
 * `test('…', { tags: ['nightly'] }, …)` runs only in `npm run test:nightly`. Tests tagged `slow`
 * are skipped only by `npm test` without arguments. `describe` takes the same option.
 */
export const tags = [
  {
    name: 'nightly',
    description: 'Too slow for every change.',
    skip: !isNightly,
    timeout: 900_000,
  },
  { name: 'slow', description: 'Too slow for a plain `npm test`.', skip: skipsSlowTests },
];

/**
 * Bundles the engine worker as the build does. Loading it from TypeScript would take eight times as
 * much CPU time per node.
 */
const bundledEngine = {
  name: 'bundled-engine',
  load: (path: string) =>
    path.endsWith('/engine/thread/engine-program.ts')
      ? engineProgramModule(path.replace(/engine-program\.ts$/, 'engine-thread.ts'))
      : undefined,
};

/** Makes tests load all workspace packages from source, including in workers. */
export const fromSource = {
  plugins: [bundledEngine],
  // Vite's default conditions include `module`, which resolves to the AWS SDK's bundler-only files.
  ssr: { resolve: { conditions: ['@tserf/source', 'node'] } },
  test: {
    include: ['test/**/*.test.ts'],
    tags,
    // Reuse workers across files. Starting one per file takes four times as long as the tests
    // themselves.
    isolate: false,
    setupFiles: [new URL('./tools/test/fresh-modules.ts', import.meta.url).pathname],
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
