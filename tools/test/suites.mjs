// The end-to-end suites. vitest.config.ts turns each into a Vitest project, and tools/nx-suites.mjs
// into an Nx project.
import {
  awsIsMissing,
  browserIsMissing,
  buildToolsAreMissing,
  caddyIsMissing,
  composeIsMissing,
  debianIsMissing,
  dockerIsMissing,
  firewallsAreMissing,
  kubernetesIsMissing,
  labIsMissing,
  loopDisksAreMissing,
  macImitationIsMissing,
  mountsAreMissing,
  newestNodeIsMissing,
  newestNodePath,
  runtimesAreMissing,
  serfBinaries,
  serfIsMissing,
  serversAreMissing,
  shellsAreMissing,
  swarmIsMissing,
  windowsIsMissing,
} from './components.mjs';

/**
 * @typedef {object} Suite
 * @property {string} name Its directory in `test/`, and its name in `npm test -- NAME` and `vitest
 *   --project NAME`.
 * @property {'parallel' | 'serial'} lane Parallel files mostly wait for timers, so several run
 *   concurrently. Serial files measure time or need exclusive use of the Docker Engine.
 * @property {boolean} [isLight] Needs little CPU, and so runs at the same time as the unit tests.
 * @property {readonly string[]} [include] Globs relative to `test/`, for a suite that uses other
 *   suites' files, such as to rerun them with a different version of a component. Default: all
 *   test files in its directory.
 * @property {Readonly<Record<string, string | undefined>>} [env]
 * @property {boolean} [isNightlyOnly] Excluded from `npm test -- all`, except in the nightly run.
 * @property {() => string | undefined} [missing] Returns installation instructions if the suite
 *   can't run on this machine.
 */

/**
 * Set by `npm run test:nightly`. Enables the tests tagged `nightly` and the full version matrix.
 */
export const isNightly = Boolean(process.env['NIGHTLY']);

/** Set by `npm test` without arguments. Skips the tests tagged `slow`. */
export const skipsSlowTests = Boolean(process.env['TSERF_SKIP_SLOW']);

const [stableSerf, newestSerf] = serfBinaries;

/**
 * The light suites start first, and then the others, each in this order. Suites with short files go
 * last.
 * @type {readonly Suite[]}
 */
export const suites = [
  {
    name: 'interop',
    lane: 'parallel',
    isLight: true,
    // With SERF_UNDER_TEST, `answers` compares against a live Serf instead of its recordings.
    include: ['{interop,answers}/**/*.test.ts'],
    env: { SERF_UNDER_TEST: newestSerf.path },
    missing: () => serfIsMissing(newestSerf),
  },
  { name: 'real', lane: 'parallel', missing: () => serversAreMissing() ?? caddyIsMissing() },
  { name: 'system', lane: 'parallel' },
  {
    name: 'interop-stable',
    lane: 'parallel',
    isLight: true,
    include: [
      'interop/rpc-records.test.ts',
      ...(isNightly
        ? ['interop/{events-queries,mixed-cluster,handlers,snapshots,signed-events}.test.ts']
        : []),
    ],
    env: { SERF_UNDER_TEST: stableSerf.path },
    missing: () => serfIsMissing(stableSerf),
  },
  { name: 'pages', lane: 'parallel', missing: labIsMissing },
  {
    name: 'releases',
    lane: 'parallel',
    missing: () => loopDisksAreMissing() ?? buildToolsAreMissing(),
  },
  { name: 'runbooks', lane: 'parallel', isNightlyOnly: true, missing: firewallsAreMissing },
  { name: 'observer', lane: 'parallel', missing: () => serversAreMissing() ?? caddyIsMissing() },
  { name: 'like-macos', lane: 'parallel', missing: macImitationIsMissing },
  { name: 'packages', lane: 'parallel' },
  { name: 'windows', lane: 'parallel', missing: windowsIsMissing },
  { name: 'aws', lane: 'parallel', missing: () => awsIsMissing() ?? labIsMissing() },
  {
    name: 'user-data',
    lane: 'parallel',
    isNightlyOnly: true,
    missing: () => awsIsMissing() ?? mountsAreMissing(),
  },
  { name: 'quick', lane: 'parallel', isLight: true },
  {
    name: 'newest-node',
    lane: 'parallel',
    isLight: true,
    include: ['quick/*.test.ts', ...(isNightly ? ['interop/mixed-cluster.test.ts'] : [])],
    env: { NODE_UNDER_TEST: newestNodePath },
    missing: newestNodeIsMissing,
  },
  { name: 'answers', lane: 'parallel', isLight: true },
  { name: 'runtimes', lane: 'parallel', isLight: true, missing: runtimesAreMissing },
  { name: 'shells', lane: 'parallel', isLight: true, missing: shellsAreMissing },

  { name: 'docker', lane: 'serial', missing: dockerIsMissing },
  { name: 'compose', lane: 'serial', missing: composeIsMissing },
  { name: 'debian', lane: 'serial', missing: debianIsMissing },
  { name: 'examples', lane: 'serial', missing: serversAreMissing },
  { name: 'browser', lane: 'serial', missing: browserIsMissing },
  {
    name: 'faults',
    // A killed coordinator must be back before its leases expire, which a busy machine can't do.
    lane: 'serial',
    isNightlyOnly: true,
    include: ['faults/*.test.ts'],
    missing: serversAreMissing,
  },
  { name: 'swarm', lane: 'serial', isNightlyOnly: true, missing: swarmIsMissing },
  { name: 'kubernetes', lane: 'serial', isNightlyOnly: true, missing: kubernetesIsMissing },
];
