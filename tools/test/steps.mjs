// The steps of the scheduled runs, as shell commands. On two cores, a nightly step may take 30
// minutes and all of them two hours, and a weekly step may take 45 minutes.
import { serfBinaries } from './components.mjs';

/**
 * @typedef {object} Step
 * @property {readonly string[]} commands
 * @property {readonly string[]} [reports] Commands whose failure is reported, but doesn't fail the step.
 * @property {readonly string[]} [tags] What the commands need, apart from what test files declare.
 */

const [withDebianSerf, withNewestSerf] = serfBinaries.map(
  ({ path }) => `SERF_UNDER_TEST='${path}'`,
);

const mixedClusterTests = [
  'events-queries',
  'handlers',
  'mixed-cluster',
  'rpc-records',
  'signed-events',
  'snapshots',
].map((name) => `test/serf/${name}.test.ts`);

/** These do no I/O, so another operating system cannot change their results. */
const pureTests = [
  ...['coordinates', 'fuzz', 'serf', 'swim', 'wire'].map((dir) => `packages/core/test/${dir}`),
  'packages/rollout/test/engine',
  'packages/simulator',
];

/** @type {Record<'nightly' | 'weekly', Record<string, Step>>} */
export const steps = {
  nightly: {
    ...testSteps('nightly', {
      systemd: ['test/apps/systemd', 'test/apps/containers'],
      rollouts: ['test/apps/rollouts', 'test/apps/files'],
      // A killed coordinator must be back before its leases expire, which takes an idle machine.
      faults: ['test/apps/faults'],
      observer: ['test/apps/observer'],
      servers: ['test/servers'],
      upgrades: ['test/upgrades'],
      guides: ['test/docs'],
      installs: ['test/packaging/one-command.test.ts'],
      // Other tests would distort its measurements.
      'dashboard-speed': ['test/dashboard/speed.test.ts'],
    }),
    simulate: {
      commands: ['npm run simulate -- --seeds=100', 'npm run simulate -- --seeds=100 --rollouts'],
    },
    fuzz: {
      commands: [
        "TSERF_RANDOM_INPUTS=yes npm test -- $(git grep -l fast-check -- '*.test.ts')",
        'npm run fuzz -- --seconds=60',
        'npm run fuzz:commands -- 30000',
      ],
    },
  },
  weekly: {
    ...testSteps('weekly', {
      orchestrators: ['test/docker'],
      recipes: ['test/docs'],
      servers: ['test/servers'],
    }),
    'serf-versions': {
      tags: ['needs/serf', 'needs/debian-serf'],
      commands: [
        `${withDebianSerf} npm test -- ${mixedClusterTests.join(' ')}`,
        // With this variable, the tests compare with a live Serf instead of its recordings.
        `${withNewestSerf} npm test -- test/serf/output`,
      ],
    },
    'like-macos': {
      tags: ['needs/namespaces', 'needs/bsdtar'],
      commands: [
        `tools/test/like-macos.sh npm test -- --ci packages ${excluding(pureTests)}`,
        'tools/test/like-macos.sh npm test -- --quick test',
      ],
    },
    'simulate-clusters': seedStep(''),
    'simulate-rollouts': seedStep('--rollouts'),
    mutate: { commands: ['npm run mutate'] },
    fuzz: { commands: ['npm run fuzz -- --seconds=600'] },
    'fuzz-commands': { commands: ['npm run fuzz:commands -- 1000000'] },
    soak: { tags: ['needs/serf'], commands: ['npm run soak'] },
    'observe-haproxy': { tags: ['needs/haproxy'], commands: ['npm run observe'] },
    'observe-caddy': {
      tags: ['needs/debian-servers', 'needs/machines'],
      commands: ['npm run observe -- --layout=caddy'],
    },
    'observe-one-server': {
      tags: ['needs/debian-servers'],
      commands: ['npm run observe -- --layout=one-server'],
    },
  },
};

/** Divides a run's test files by path. The step `other-tests` gets the rest, so none is left out. */
function testSteps(/** @type {string} */ run, /** @type {Record<string, string[]>} */ pathsByStep) {
  const step = (/** @type {string} */ args) => ({ commands: [`npm test -- --${run} ${args}`] });
  const named = Object.entries(pathsByStep).map(([name, paths]) => [name, step(paths.join(' '))]);
  return {
    ...Object.fromEntries(named),
    'other-tests': step(excluding(Object.values(pathsByStep).flat())),
  };
}

/** A fixed seed that fails is a regression. A fresh one may have found an old fault, or one in the model. */
function seedStep(/** @type {string} */ flags) {
  const command = `npm run simulate -- --seeds=500 ${flags}`.trim();
  return { commands: [`${command} --from=1`], reports: [command] };
}

function excluding(/** @type {string[]} */ paths) {
  return paths.map((path) => `--exclude=${path}`).join(' ');
}
