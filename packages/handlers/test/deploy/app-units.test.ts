// These tests replace the root script with a stand-in that runs the jobs as the test's user. The
// real systemd units are tested in test/debian.

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ControlError, replaceFile } from '@tserf/agent/plugin';
import type { StepContext } from '@tserf/rollout';
import { expect, test, vi } from 'vitest';
import { ReleaseJobs } from '../../src/deploy/supervised/release-jobs.js';
import { AppUnits } from '../../src/deploy/supervised/units.js';
import { testDir, writeTree } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';

vi.mock('@tserf/agent/plugin', async (original) => {
  const actual = await original<{ replaceFile: typeof replaceFile }>();
  return { ...actual, replaceFile: vi.fn(actual.replaceFile) };
});

const { signal } = new AbortController();

/** @param onRun Called before each job. It can throw to make the job fail. */
async function open(onRun: (units: AppUnits) => void = () => {}) {
  const verbs: string[] = [];
  const units: AppUnits = new AppUnits('shop', {
    appsDir: testDir(),
    async request([, verb = '']) {
      verbs.push(verb);
      if (verb !== 'run') return [];
      onRun(units);
      execFileSync('sh', [join(units.controlDir, 'job')]);
      return [];
    },
  });
  for (const dir of [units.controlDir, units.releasesDir]) fs.mkdirSync(dir, { recursive: true });
  await units.create();
  return { units, verbs };
}

test.runIf(process.platform === 'linux')(
  "the app's user can copy the private files of a release, which stay private",
  async () => {
    const modeOf = (...names: string[]) => fs.statSync(join(...names)).mode & 0o777;
    const paths = ['keys', 'keys/a key', 'start', 'public'];
    let staged: number[] = [];
    const { units } = await open(({ controlDir }) => {
      const inStaging = ['..', ...paths];
      staged = inStaging.map((path) => modeOf(controlDir, 'incoming/files', path));
    });
    const install = async (dir: string) => {
      writeTree(dir, { 'keys/a key': '', start: '', public: '' });
      const modes = { keys: 0o700, 'keys/a key': 0o600, start: 0o750, public: 0o644 };
      for (const [path, mode] of Object.entries(modes)) fs.chmodSync(join(dir, path), mode);
    };
    const step = { signal, enter() {}, fetchFiles: async () => ({ install }) };
    const spec = testSpec({ resource: 'shop', version: '1', content: {} });

    await new ReleaseJobs(units, 60_000).copy(spec, [], step as unknown as StepContext);

    expect(staged).toEqual([0o750, 0o755, 0o644, 0o755, 0o644]);
    const installed = paths.map((path) => modeOf(units.releasesDir, '1', path));
    expect(installed).toEqual([0o700, 0o600, 0o750, 0o644]);
    expect(fs.readdirSync(units.releasesDir)).toEqual(['1']);
  },
);

test('aborting a waiting job does not stop one that was started before the agent restarted', async () => {
  const aborter = new AbortController();
  const { units, verbs } = await open(() => {
    aborter.abort();
    throw new ControlError('busy', 75);
  });

  const job = units.run('true', { name: 'job', timeoutMs: 60_000, signal: aborter.signal });

  await expect(job).rejects.toThrow('aborted');
  expect(verbs).toEqual(['add', 'run']);
});

test('on a full disk, the reserve makes room for a rollback script', async () => {
  const { units } = await open();
  const reserve = join(units.controlDir, '.reserve');
  const { size } = fs.statSync(reserve);
  vi.mocked(replaceFile).mockRejectedValueOnce(Object.assign(new Error(), { code: 'ENOSPC' }));

  await units.select('1', 'exec ./shop');

  expect(fs.statSync(reserve).size).toBeLessThan(size);
  expect(fs.readFileSync(join(units.controlDir, 'run'), 'utf8')).toBe('exec ./shop');
});

test('an app still exists after a deletion that was interrupted before it reached the data', async () => {
  const { units } = await open();

  fs.rmSync(units.controlDir, { recursive: true });

  expect(await units.exists()).toBe(true);
});
