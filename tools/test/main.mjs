// `npm test` is a wrapper around Vitest. It installs and builds first, says what to install for files
// that can't run, kills leftover processes, and ends with a one-line summary.
import { fork } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { prepare, root, testTempDir } from '../build/setup.mjs';
import { removeDockerLeftovers } from './docker-leftovers.mjs';
import { remediesFor } from './needs.mjs';
import { isAfter, loads, runs } from './runs.mjs';
import { select, UsageError, usage } from './selection.mjs';
import { projectOf, testFiles } from './test-files.mjs';

/**
 * A Vitest process runs projects with different worker limits one after another. Two processes keep
 * the cores busy while the `light` and `serial` files wait.
 */
const lanes = [
  ['unit', 'parallel'],
  ['light', 'serial'],
];

const { files, candidates, lastRun, namePattern, onlyLists } = readArguments(process.argv.slice(2));
const id = randomUUID();
const total = { passed: 0, skipped: [], failures: [] };
const processGroups = new Set();

if (onlyLists) for (const { path, tags } of files) console.log([path, ...tags].join('  '));
else await runTests();

function readArguments(args) {
  if (args.includes('--help') || args.includes('-h')) {
    console.log(usage);
    process.exit(0);
  }
  try {
    // npm runs scripts in the root, and passes on where it was called.
    return select(args, testFiles(), process.env['INIT_CWD'] ?? process.cwd());
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`Error: ${error.message}\n\n${usage}`);
    process.exit(2);
  }
}

async function runTests() {
  const runnable = files.filter(({ path, tags }) => {
    const remedies = remediesFor(tags);
    if (remedies.length > 0) total.failures.push(`${path} cannot run: ${remedies.join('; ')}`);
    return remedies.length === 0;
  });
  if (runnable.length > 0) {
    for (const failure of total.failures) console.log(failure);
    await prepare();
  }

  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      process.exitCode = 128 + constants.signals[signal];
      for (const pid of processGroups) void killGroup(pid);
    });
  }
  await Promise.all(
    lanes.map((lane) =>
      runVitest(
        lane[0],
        runnable.filter((file) => lane.includes(projectOf(file))),
      ),
    ),
  );
  if (runnable.some(({ tags }) => tags.includes('needs/debian-servers'))) removeDockerLeftovers(id);

  if (process.exitCode !== undefined) return console.log('\nInterrupted.');
  if (total.passed + total.failures.length === 0) total.failures.push('no test has run');
  printSummary();
  process.exitCode = total.failures.length > 0 ? 1 : 0;
}

async function runVitest(laneName, list) {
  if (list.length === 0) return;
  const projects = [...new Set(list.map(projectOf))];
  const subject = `${countOf(list)} (${projects.join(', ')})`;
  console.log(`Running ${subject} …`);
  const startMs = Date.now();
  const tempDir = mkdtempSync(join(testTempDir(), 'tserf-test-'));
  // Some tests access this directory as another user.
  chmodSync(tempDir, 0o755);
  const child = fork(
    join(root, 'node_modules/vitest/vitest.mjs'),
    [
      'run',
      `--reporter=${join(root, 'tools/test/reporter.mjs')}`,
      // After an installation, each process clears its cache, which the other must not be reading.
      `--fsModuleCachePath=${join(root, 'node_modules/.cache/vitest', laneName)}`,
      ...projects.map((name) => `--project=${name}`),
      ...(namePattern === undefined ? [] : [`--testNamePattern=${namePattern}`]),
      ...list.map(({ path }) => path),
    ],
    {
      cwd: root,
      // Use a separate process group, so that everything the tests spawn can be killed together.
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, TMPDIR: tempDir, TSERF_TEST_RUN: lastRun, TSERF_TEST_ID: id },
    },
  );
  processGroups.add(child.pid);

  let hasReportedFailure = false;
  child.on('message', ({ passed = 0, skipped = [], failures = [] }) => {
    total.passed += passed;
    total.skipped.push(...skipped);
    total.failures.push(...failures);
    hasReportedFailure ||= failures.length > 0;
  });
  const [code, signal] = await once(child, 'close');
  await killGroup(child.pid);
  if (signal !== null || (code !== 0 && !hasReportedFailure)) {
    total.failures.push(`Vitest exited with ${signal ?? code} while running ${subject}`);
  }
  try {
    rmSync(tempDir, { recursive: true, force: true });
  } catch (error) {
    console.log(`Could not delete ${tempDir}: ${error.message}`);
  }
  console.log(`Finished ${subject} in ${Math.round((Date.now() - startMs) / 1_000)} s`);
}

/** Sends SIGTERM to a process group, and SIGKILL after five seconds. */
async function killGroup(pid) {
  try {
    // Limit the attempts, because without an init process, zombies stay in the group forever.
    for (let attempt = 0; attempt < 60; attempt += 1) {
      process.kill(-pid, attempt < 50 ? 'SIGTERM' : 'SIGKILL');
      await sleep(100);
    }
  } catch (error) {
    // macOS returns EPERM for a group that contains only zombies.
    if (error.code !== 'ESRCH' && error.code !== 'EPERM') throw error;
  }
  processGroups.delete(pid);
}

function printSummary() {
  const { passed, skipped, failures } = total;
  console.log('');
  for (const test of skipped) console.log(`SKIPPED  ${test}`);
  for (const failure of failures) console.log(`FAILED  ${failure}`);
  const later = runs.filter(
    (run) => isAfter(run, lastRun) && candidates.some((file) => loads(run, file)),
  );
  if (later.length > 0) console.log(`More tests run with: --${later.join(', --')}`);
  console.log(`${passed} passed, ${failures.length} failed, ${skipped.length} skipped`);
}

function countOf(list) {
  return list.length === 1 ? '1 file' : `${list.length} files`;
}
