import { availableParallelism } from 'node:os';
import { engineProgramModule } from './tools/engine-program.mjs';
import { testTempDir } from './tools/setup.mjs';
import { isNightly, skipsSlowTests } from './tools/suites.mjs';

// Nx sets this, and it would change the output of the processes that tests start.
delete process.env['FORCE_COLOR'];
process.env['TMPDIR'] = testTempDir();

/**
 * `test('…', { tags: ['nightly'] }, …)` runs only in `npm run test:nightly`. With `slow`, it runs everywhere except in `npm test` without
 * arguments. `describe` takes the same option.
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

/** Bundles the engine's thread as the build does. Loading it from TypeScript would cost each node of a test eight times the CPU time. */
const bundledEngine = {
  name: 'bundled-engine',
  load: (path: string) =>
    path.endsWith('/engine/thread/engine-program.ts')
      ? engineProgramModule(path.replace(/engine-program\.ts$/, 'engine-thread.ts'))
      : undefined,
};

/** Tests read every workspace package from source, in workers too. */
export const fromSource = {
  plugins: [bundledEngine],
  // Vite's own conditions include `module`, with which the AWS SDK has files for bundlers only.
  ssr: { resolve: { conditions: ['@tserf/source', 'node'] } },
  test: {
    include: ['test/**/*.test.ts'],
    tags,
    // Files share their worker: starting one for each takes four times as long as the tests.
    isolate: false,
    setupFiles: [new URL('./tools/fresh-modules.ts', import.meta.url).pathname],
    // Many tests wait for timers or processes, so it takes more workers than cores to keep them all busy.
    maxWorkers: availableParallelism() + 2,
    // These limits only stop a test that hangs: machines that run tests are busy.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 30_000 } },
    // Workers that the code under test starts inherit this: they run outside Vite.
    execArgv: ['--import', new URL('./tools/ts-in-workers.mjs', import.meta.url).href],
  },
};
