// These tests replace the root script with a stand-in. The real systemd units are tested in
// test/apps/systemd.

import * as fs from 'node:fs';
import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { ControlError } from '@tserf/agent/experimental';
import { replaceFile } from '@tserf/agent/plugin';
import { expect, test, vi } from 'vitest';
import { AppProcesses } from '../../src/deploy/supervised/processes.js';
import { AppUnits, buildSlot } from '../../src/deploy/supervised/units.js';
import { testDir } from '../shared/files.js';

vi.mock('@tserf/agent/plugin', async (original) => {
  const actual = await original<{ replaceFile: typeof replaceFile }>();
  return { ...actual, replaceFile: vi.fn(actual.replaceFile) };
});

vi.mock('node:fs/promises', async (original) => {
  const actual = await original<{ statfs: typeof statfs }>();
  return { ...actual, statfs: vi.fn(actual.statfs) };
});

const { signal } = new AbortController();

/** @param onRun Called before each job. It can throw, or return the job's result. */
async function open(onRun: (units: AppUnits) => string | undefined = () => undefined) {
  const verbs: string[] = [];
  const unitsDir = testDir();
  const users = new Map<string, string>();
  const units: AppUnits = new AppUnits('shop', {
    appsDir: testDir(),
    runtimeDir: testDir(),
    unitsDir,
    userNames: async () => users,
    async request([, verb = '']) {
      verbs.push(verb);
      return [(verb === 'run' && onRun(units)) || 'ok'];
    },
  });
  for (const dir of [units.controlDir, units.releasesDir]) fs.mkdirSync(dir, { recursive: true });
  await units.create();
  return { units, verbs, unitsDir, users };
}

test('a job that outlives its caller keeps its release, and the next caller waits for it', async () => {
  const aborter = new AbortController();
  const { units, verbs } = await open(({ runtimeDir }) => {
    fs.mkdirSync(join(runtimeDir, 'job.nightly'), { recursive: true });
    aborter.abort();
    throw aborter.signal.reason;
  });
  const slot = { kind: 'job', name: 'nightly' } as const;
  const job = { name: 'job', slot, dueMs: 0, isUninterruptible: true };

  await expect(units.run('', { ...job, version: '10', signal: aborter.signal })).rejects.toThrow();
  expect([await units.usersOf('10'), await units.usersOf('1')]).toEqual([[slot], []]);
  await units.run('', { ...job, version: '11', signal });

  expect(verbs).toEqual(['add', 'run', 'wait']);
  expect(await units.usersOf('10')).toEqual([]);
});

test('aborting a waiting job does not stop one that was started before the agent restarted', async () => {
  const aborter = new AbortController();
  const { units, verbs } = await open(() => {
    aborter.abort();
    throw new ControlError('busy', 75);
  });

  const job = units.run('true', {
    name: 'job',
    slot: buildSlot,
    version: '1',
    signal: aborter.signal,
  });

  await expect(job).rejects.toThrow('aborted');
  expect(verbs).toEqual(['add', 'run']);
});

test('on a full disk, the reserve makes room for a rollback script', async () => {
  const { units } = await open();
  const reserve = join(units.controlDir, '.reserve');
  const { size } = fs.statSync(reserve);
  vi.mocked(replaceFile).mockRejectedValueOnce(Object.assign(new Error(), { code: 'ENOSPC' }));

  await new AppProcesses(units).define('1', new Map([['web', 'exec ./shop']]), 1_000);

  expect(fs.statSync(reserve).size).toBeLessThan(size);
  expect(fs.readFileSync(join(units.controlDir, 'run.web'), 'utf8')).toContain('exec ./shop');
});

test.for([
  [{ bavail: 8 }, /\(exit status 1; the disk of \S+shop is full\)/],
  [{ ffree: 0 }, /\(exit status 1; the disk of \S+shop has no inodes left\)/],
  [{ files: 0, ffree: 0 }, /\(exit status 1\)/],
  [{}, /\(exit status 1\)/],
] as const)('a job that fails without output on a disk with %o says %s', async ([disk, text]) => {
  const { units } = await open(() => 'Result=exit-code ExecMainStatus=1');
  const stats = { bsize: 4_096, bavail: 5_000, files: 9_000, ffree: 5_000, ...disk };
  vi.mocked(statfs).mockResolvedValueOnce(stats as fs.StatsFs);

  const job = units.run('', { name: 'job', slot: buildSlot, version: '1', signal });

  await expect(job).rejects.toThrow(text);
});

test('an app still exists after a deletion that was interrupted before it reached the data', async () => {
  const { units } = await open();

  fs.rmSync(units.controlDir, { recursive: true });

  expect(await units.exists()).toBe(true);
});

test('restored files have neither a user nor a unit until root has created them', async () => {
  const { units, unitsDir, users } = await open();
  await new AppProcesses(units).define('1', new Map([['web', 'exec ./shop']]), 1_000);
  fs.mkdirSync(units.cacheDir);
  const uid = String(fs.statSync(units.cacheDir).uid);
  const has = async () => [await units.isOwnedByUser(), await units.hasUnit()];

  users.set(uid, 'stranger');
  fs.writeFileSync(join(unitsDir, 'tserf-app-run-web@blog.service'), '');
  expect(await has()).toEqual([false, false]);

  users.set(uid, 'tserf-app-shop');
  fs.writeFileSync(join(unitsDir, 'tserf-app-run-web@shop.service'), '');
  expect(await has()).toEqual([true, true]);
});

test('an app has its user whether or not its cache directory exists', async () => {
  const { units, users } = await open();
  users.set('998', 'tserf-app-blog');
  expect(await units.hasUser()).toBe(false);

  users.set('999', 'tserf-app-shop');
  expect(await units.hasUser()).toBe(true);
});

test('processes and jobs are listed once, whether they have a script, are running, or both', async () => {
  const { units } = await open();
  for (const file of ['run.dead', 'run.web', 'job.ended', 'job.report'])
    await units.writeScript(file, '');
  for (const name of ['web', 'worker', 'job.report', 'job.backup', 'task.check'])
    fs.mkdirSync(join(units.runtimeDir, name), { recursive: true });

  const processes = await new AppProcesses(units).names();
  const jobs = await units.slots(['job']);

  expect(processes.sort()).toEqual(['dead', 'web', 'worker']);
  expect(jobs.map(({ name }) => name).sort()).toEqual(['backup', 'ended', 'report']);
});

test.runIf(process.getuid?.() === 0)('restored scripts of another group are deleted', async () => {
  const { units } = await open();
  for (const name of ['own', 'restored']) await units.writeScript(`run.${name}`, '');
  fs.chownSync(join(units.controlDir, 'run.restored'), 0, 12_345);

  await units.create();

  expect(await units.scriptNames('run')).toEqual(['own']);
});
