// `npm run test:nightly` runs everything that is too slow to run on every change, and takes hours
// on two cores. `npm run test:nightly -- fuzz soak` runs the named steps. A failing step doesn't
// stop the others.
import { spawnSync } from 'node:child_process';
import { delimiter, dirname, join } from 'node:path';
import { prepare, root } from '../build/setup.mjs';
import { newestNodeIsMissing, newestNodePath } from './components.mjs';

/** The suites of a plain `npm test`. Naming them explicitly also runs the tests tagged `slow`. */
const basicSuites = ['unit', 'quick', 'answers'];

/** .github/workflows/nightly.yml has a job for each step. */
const steps = {
  unit: () => npmRun(['test', 'unit'], { NIGHTLY: 'yes' }),
  parallel: () => npmRun(['test', 'parallel'], { NIGHTLY: 'yes' }),
  serial: () => npmRun(['test', 'serial'], { NIGHTLY: 'yes' }),
  'newest-node': unitTestsOnNewestNode,
  'like-macos': testsLikeMacos,
  'simulate-clusters': () => npmRun(['simulate', '--seeds=1000']),
  'simulate-rollouts': () => npmRun(['simulate', '--seeds=1000', '--rollouts']),
  fuzz: () => npmRun(['fuzz', '--seconds=600']),
  'fuzz-commands': () => npmRun(['fuzz:commands', '1000000']),
  soak: () => npmRun(['soak']),
  observe: () => npmRun(['observe']),
  'observe-caddy': () => npmRun(['observe', '--layout=caddy']),
  'observe-one-server': () => npmRun(['observe', '--layout=one-server']),
};

const selected = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(steps);
const unknown = selected.find((name) => !Object.hasOwn(steps, name));
if (unknown !== undefined) {
  console.error(`Unknown step '${unknown}'. Available steps: ${Object.keys(steps).join(', ')}`);
  process.exit(2);
}
await prepare();

const failed = [];
for (const name of selected) {
  console.log(`\n━━ ${name} ━━`);
  if (!steps[name]()) failed.push(name);
}
console.log('');
for (const name of selected) console.log(`${failed.includes(name) ? 'FAILED' : 'passed'}  ${name}`);
process.exitCode = failed.length > 0 ? 1 : 0;

function unitTestsOnNewestNode() {
  const remedy = newestNodeIsMissing();
  if (remedy !== undefined) {
    console.error(`The newest Node.js is not installed: ${remedy}`);
    return false;
  }
  const PATH = `${dirname(newestNodePath)}${delimiter}${process.env['PATH']}`;
  return npmRun(['test', ...basicSuites], { PATH });
}

function testsLikeMacos() {
  const script = join(root, 'tools/test/like-macos.sh');
  return (
    spawnSync(script, ['npm', 'test', '--', ...basicSuites], { cwd: root, stdio: 'inherit' })
      .status === 0
  );
}

/** Returns whether the script succeeded. */
function npmRun([script, ...args], env = {}) {
  const { status } = spawnSync('npm', ['run', '--silent', script, '--', ...args], {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, ...env },
  });
  return status === 0;
}
