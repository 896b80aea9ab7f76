// `npm test` runs the quick suites, `npm run test:all` everything that this machine can run, and `npm test -- system`
// one suite of suites.mjs. The last lines say what failed, what could not run, how long it took, and the sum.
//
// A few files that failed run once more at the end, with the machine to themselves. What passes then is listed as UNSTABLE:
// the fault is still there, in the test or in the product, but it does not hide whether the rest works.
import { spawn } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { constants, setPriority, tmpdir } from 'node:os';
import { delimiter, dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { prepare, root } from './setup.mjs';
import { suites } from './suites.mjs';

const wanted = process.argv.length > 2 ? process.argv.slice(2) : ['quick'];
if (wanted.includes('all')) wanted.push('quick');
const chosen = suites.filter(({ name, set }) => wanted.includes(name) || wanted.includes(set));
if (chosen.length === 0) {
  const names = new Set(suites.flatMap(({ name, set }) => [set, name]));
  console.error(`no suite is called ${wanted.join(' or ')}; there are ${[...names].join(', ')}`);
  process.exit(2);
}
await prepare();

const folder = mkdtempSync(join(tmpdir(), 'tserf-test-'));
// Some tests work as another user in it.
chmodSync(folder, 0o755);
/** Process groups of the suites that run now. */
const running = new Set();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, async () => {
    await Promise.all([...running].map(endGroup));
    rmSync(folder, { recursive: true, force: true });
    process.exit(128 + constants.signals[signal]);
  });
}

const lanes = await Promise.all([
  inTurn(chosen.filter(({ missing, waits }) => !missing && !waits)),
  inTurn(chosen.filter(({ missing, waits }) => !missing && waits)),
]);
const results = [];
for (const result of lanes.flat()) results.push(await tryAgain(result));
const notRun = chosen.filter(({ missing }) => missing);
rmSync(folder, { recursive: true, force: true });

const sum = (count) => results.reduce((total, result) => total + result[count], 0);
console.log('');
for (const result of results) {
  const { failures, unstable = [] } = result;
  console.log(summary(result));
  for (const { file, text } of failures) console.log(`  FAILED  ${file ?? ''}: ${text}`);
  for (const { file, text } of unstable) console.log(`  UNSTABLE  ${file}: ${text}`);
}
for (const suite of notRun) console.log(`NOT RUN  ${title(suite)}: ${suite.missing}`);
console.log(`${sum('passed')} passed, ${sum('failed')} failed, ${sum('skipped')} skipped`);
// CI installs everything first: what is missing there was forgotten.
const isIncomplete = Boolean(process.env['CI']) && notRun.length > 0;
process.exit(sum('failed') > 0 || sum('passed') === 0 || isIncomplete ? 1 : 0);

async function inTurn(list) {
  const results = [];
  for (const suite of list)
    results.push(await run(suite, join(folder, `${results.length}-${suite.waits}.json`)));
  return results;
}

/** Runs the files of `result` that failed once more, unless there are so many that the cause must be a common one. */
async function tryAgain(result) {
  const files = [...new Set(result.failures.map(({ file }) => file))];
  if (files.length === 0 || files.length > 5 || files.includes(undefined)) return result;
  const again = await run({ ...result.suite, files }, join(folder, 'again.json'));
  const failsAgain = ({ file, text }) =>
    again.failures.some((failure) => failure.file === file && failure.text === text);
  return {
    ...result,
    passed: result.passed + result.failed - again.failed,
    failed: again.failed,
    failures: again.failures,
    unstable: result.failures.filter((failure) => !failsAgain(failure)),
    seconds: result.seconds + again.seconds,
  };
}

/** Runs one suite, and prints what Vitest printed if something failed. */
async function run(suite, report) {
  console.log(`${title(suite)} …`);
  const startedMs = Date.now();
  const node = suite.node ?? process.execPath;
  const child = spawn(
    node,
    [
      join(root, 'node_modules', 'vitest', 'vitest.mjs'),
      'run',
      ...suite.files,
      '--reporter=default',
      '--reporter=json',
      `--reporter=${join(root, 'tools', 'count-files.mjs')}`,
      `--outputFile.json=${report}`,
      ...(suite.exclude ? [`--exclude=${suite.exclude}`] : []),
      ...(suite.oneByOne ? ['--no-file-parallelism'] : []),
    ],
    {
      cwd: root,
      // A process group of its own, so that everything that the tests started can be ended with it.
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: {
        ...process.env,
        ...suite.environment,
        PATH: `${dirname(node)}${delimiter}${process.env['PATH']}`,
        // Removed with everything that tests leave in it.
        TMPDIR: folder,
        TSERF_IS_BUILT: 'yes',
      },
    },
  );
  running.add(child.pid);
  // Tests with real time come first where both run.
  if (!suite.waits) setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      output += text;
    });
  }
  let progress = 'starting';
  child.on('message', (files) => {
    progress = files;
  });
  const timer = setInterval(() => console.log(`  ${title(suite)}: ${progress}`), 30_000);
  const code = await new Promise((resolve) => child.once('exit', resolve));
  clearInterval(timer);
  await endGroup(child.pid);
  const seconds = Math.round((Date.now() - startedMs) / 1000);
  const result = { ...read(report, code), suite, seconds };
  if (result.failed > 0) console.log(output);
  console.log(summary(result));
  return result;
}

function summary({ suite, passed, failed, skipped, seconds }) {
  return `${title(suite)}: ${passed} passed, ${failed} failed, ${skipped} skipped in ${seconds} s`;
}

function title({ name, on }) {
  return on ? `${name} (${on.trim()})` : name;
}

function read(report, code) {
  let result;
  try {
    result = JSON.parse(readFileSync(report, 'utf8'));
  } catch {
    const failures = [{ text: `Vitest wrote no report (exit code ${code})` }];
    return { passed: 0, failed: 1, skipped: 0, failures };
  }
  const failures = result.testResults.flatMap(({ name, status, message, assertionResults }) => {
    const file = relative(root, name);
    const failed = assertionResults.filter((test) => test.status === 'failed');
    if (failed.length > 0) return failed.map(({ fullName }) => ({ file, text: fullName }));
    return status === 'failed' ? [{ file, text: message.split('\n')[0] }] : [];
  });
  // An error outside of any test fails the run, too.
  if (failures.length === 0 && code !== 0) {
    failures.push({ text: `Vitest ended with exit code ${code}` });
  }
  return {
    passed: result.numPassedTests,
    failed: failures.length,
    skipped: result.numPendingTests + result.numTodoTests,
    failures,
  };
}

/** Ends every process of a group: by SIGTERM, and after five seconds by SIGKILL. */
async function endGroup(pid) {
  try {
    for (let attempt = 0; ; attempt += 1) {
      process.kill(-pid, attempt < 50 ? 'SIGTERM' : 'SIGKILL');
      await sleep(100);
    }
  } catch {
    // The group is empty.
  }
  running.delete(pid);
}
