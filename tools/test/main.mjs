// `npm test` runs the quick suites and the unit tests that aren't tagged `slow`. `npm test -- all`
// runs every suite that this machine supports, and `npm test -- unit docker` runs the named ones.
// The name of a lane stands for its suites. This wrapper around Vitest installs and builds first,
// kills leftover processes, and prints a one-line summary.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { prepare, root, testTempDir } from '../build/setup.mjs';
import { isNightly, suites } from './suites.mjs';

const args = process.argv.slice(2);
const selected = choose(args);
if (args.length === 0) process.env['TSERF_SKIP_SLOW'] = 'yes';
await prepare();

const notices = [];
const runnable = selected.filter(({ name, missing }) => {
  const remedy = missing?.();
  if (remedy !== undefined) notices.push(`NOT RUN  ${name}: ${remedy}`);
  return remedy === undefined;
});
for (const notice of notices) console.log(notice);

const total = { passed: 0, skipped: 0, nightly: 0, slow: 0, failures: [] };
const processGroups = new Set();
let isInterrupted = false;
const tempDir = mkdtempSync(join(testTempDir(), 'tserf-test-'));
// Some tests access this directory as another user.
chmodSync(tempDir, 0o755);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, async () => {
    isInterrupted = true;
    await Promise.all([...processGroups].map(killGroup));
    finish(128 + constants.signals[signal]);
  });
}

// The unit tests saturate every core, so only light suites run beside them. A lower priority isn't
// enough, because Linux may divide the CPU equally between sessions (sched(7), "autogroup").
const isInFirstStage = ({ name, isLight }) => name === 'unit' || isLight;
await runStage(runnable.filter(isInFirstStage));
await runStage(runnable.filter((suite) => !isInFirstStage(suite)));

// CI installs every component first, so a suite that cannot run there is an error.
const isIncomplete = isInterrupted || (Boolean(process.env['CI']) && notices.length > 0);
finish(total.failures.length > 0 || total.passed === 0 || isIncomplete ? 1 : 0);

function choose(args) {
  const all = [{ name: 'unit' }, ...suites];
  const namesOf = ({ name, lane, isNightlyOnly }) =>
    isNightlyOnly && !isNightly ? [name] : [name, lane, 'all'];
  const names = args.length > 0 ? args : ['unit', 'quick', 'answers'];
  const unknown = names.find((name) => !all.some((suite) => namesOf(suite).includes(name)));
  if (unknown === undefined)
    return all.filter((suite) => namesOf(suite).some((name) => names.includes(name)));
  const known = all.map(({ name }) => name).join(', ');
  console.error(`Unknown suite '${unknown}'. Use 'all', 'parallel', 'serial', or any of: ${known}`);
  process.exit(2);
}

/** A Vitest process has a single worker limit, so the parallel lane gets its own process. */
function runStage(list) {
  return Promise.all([
    runVitest(list.filter(({ lane }) => lane === 'parallel')),
    runVitest(list.filter(({ lane }) => lane !== 'parallel')),
  ]);
}

async function runVitest(list) {
  if (list.length === 0 || isInterrupted) return;
  const names = list.map(({ name }) => name).join(', ');
  console.log(`Running ${names} …`);
  const startMs = Date.now();
  const child = fork(
    join(root, 'node_modules', 'vitest', 'vitest.mjs'),
    [
      'run',
      `--reporter=${join(root, 'tools', 'test-reporter.mjs')}`,
      ...list.map(({ name }) => `--project=${name}`),
    ],
    {
      cwd: root,
      // Use a separate process group, so that everything the tests spawn can be killed together.
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: { ...process.env, TMPDIR: tempDir },
    },
  );
  processGroups.add(child.pid);
  // Agents in the parallel lane must answer probes in time, no matter how busy the other lane is.
  if (list[0].lane !== 'parallel') setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL);

  let hasReportedFailure = false;
  child.on('message', ({ passed = 0, skipped = 0, nightly = 0, slow = 0, failures = [] }) => {
    total.passed += passed;
    total.skipped += skipped;
    total.nightly += nightly;
    total.slow += slow;
    total.failures.push(...failures);
    hasReportedFailure ||= failures.length > 0;
  });
  const [code, signal] = await once(child, 'close');
  await killGroup(child.pid);
  if (signal !== null || (code !== 0 && !hasReportedFailure)) {
    total.failures.push(`Vitest exited with ${signal ?? code} while running ${names}`);
  }
  console.log(`Finished ${names} in ${Math.round((Date.now() - startMs) / 1_000)} s`);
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

function finish(exitCode) {
  try {
    rmSync(tempDir, { recursive: true, force: true });
  } catch (error) {
    console.log(`Could not delete ${tempDir}: ${error.message}`);
  }
  console.log('');
  for (const failure of total.failures) console.log(`FAILED  ${failure}`);
  for (const notice of notices) console.log(notice);
  if (total.slow > 0) console.log(`${total.slow} more tests run in npm test -- unit`);
  if (total.nightly > 0) console.log(`${total.nightly} more tests run in npm run test:nightly`);
  console.log(`${total.passed} passed, ${total.failures.length} failed, ${total.skipped} skipped`);
  process.exit(exitCode);
}
