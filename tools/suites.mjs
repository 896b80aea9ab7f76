// Every suite, in the order in which they start. A new suite is one more row.
import {
  awsIsMissing,
  browserIsMissing,
  debianIsMissing,
  dockerIsMissing,
  labIsMissing,
  mountsAreMissing,
  newestNode,
  serfBinaries,
  serversAreMissing,
  shells,
} from './components.mjs';

/**
 * @typedef {object} Suite
 * @property {string} name picks the suite on the command line: `npm test -- system`
 * @property {string} set `npm test` runs `quick`; `npm run test:all` runs `quick` and `all`
 * @property {readonly string[]} files test files or folders, by the beginning of their path; none means all packages
 * @property {string} [exclude] a pattern of files to leave out
 * @property {boolean} [waits] its tests mostly wait, so it runs beside a suite that computes
 * @property {boolean} [oneByOne] its files use the same server or measure time, so they run one after another
 * @property {string} [on] the program that it runs with, where there are several
 * @property {string | undefined} [node] the path of another Node to run it with
 * @property {Readonly<Record<string, string | undefined>>} [environment]
 * @property {string | undefined} [missing] what has to be installed before it can run on this machine
 */

const [olderSerf, newestSerf] = serfBinaries();
const node = newestNode();
/** Everything from source, 30 random simulations included, but not the scenarios that simulate large clusters. */
const unit = { files: [], exclude: '**/scenarios/**' };
const interop = (/** @type {readonly string[]} */ ...names) =>
  names.map((name) => `test/interop/${name}`);

/** @type {readonly Suite[]} */
export const suites = [
  { name: 'quick', set: 'quick', files: ['test/quick/', 'test/answers/'], waits: true },
  { name: 'unit', set: 'quick', ...unit },
  {
    name: 'interop',
    set: 'all',
    files: ['test/interop/', 'test/answers/'],
    waits: true,
    ...withSerf(newestSerf),
  },
  {
    name: 'interop',
    set: 'all',
    files: interop(
      'mixed-cluster',
      'events-queries',
      'handlers',
      'snapshots',
      'rpc-records',
      'signed',
    ),
    waits: true,
    ...withSerf(olderSerf),
  },
  { name: 'system', set: 'all', files: ['test/system/'], waits: true },
  {
    name: 'real',
    set: 'all',
    files: ['test/real/'],
    exclude: '**/{aws,docker,user-data}*.test.ts',
    waits: true,
    missing: serversAreMissing(),
  },
  {
    name: 'aws',
    set: 'all',
    files: ['test/aws/'],
    waits: true,
    missing: awsIsMissing() ?? labIsMissing(),
  },
  {
    name: 'user-data',
    set: 'all',
    files: ['test/user-data/'],
    missing: awsIsMissing() ?? mountsAreMissing(),
  },
  {
    name: 'docker',
    set: 'all',
    files: ['test/docker/'],
    waits: true,
    oneByOne: true,
    missing: dockerIsMissing(),
  },
  { name: 'simulation', set: 'all', files: ['packages/simulator/test/scenarios/'] },
  { name: 'packages', set: 'all', files: ['test/packages/'], exclude: '**/debian.test.ts' },
  {
    name: 'debian',
    set: 'all',
    files: ['test/debian/'],
    waits: true,
    missing: debianIsMissing(),
  },
  {
    name: 'browser',
    set: 'all',
    files: ['test/browser/'],
    oneByOne: true,
    missing: browserIsMissing(),
  },
  { name: 'pages', set: 'all', files: ['test/pages/'], missing: labIsMissing() },
  ...shells().map(({ path, version, remedy, ...shell }) => ({
    name: 'shells',
    set: 'all',
    files: ['test/shells/'],
    on: `${shell.name} ${version ?? ''}`,
    environment: { SHELL_UNDER_TEST: path },
    missing: path ? undefined : remedy,
  })),
  {
    name: 'newest-node',
    set: 'all',
    files: [],
    // The pure core uses nothing of Node.js.
    exclude: '**/{scenarios,seeds,forecast,fuzz,coordinates,serf,swim}/**',
    ...withNode(),
  },
  {
    name: 'newest-node',
    set: 'all',
    files: ['test/quick/', ...interop('mixed-cluster')],
    waits: true,
    ...withSerf(newestSerf),
    ...withNode(),
  },
];

function withSerf(/** @type {ReturnType<typeof serfBinaries>[number] | undefined} */ serf) {
  return {
    on: serf?.version ?? serf?.name,
    environment: { SERF_UNDER_TEST: serf?.path },
    missing: serf?.path ? undefined : serf?.remedy,
  };
}

function withNode() {
  return { on: node.version ?? 'the newest Node', node: node.path, missing: node.missing };
}
