import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { removeDir, runCommand } from '@tserf/agent/plugin';
import type { Spec, StepContext } from '@tserf/rollout';
import { describeDamage, touchScript } from '../app/file-release.js';
import { linkSharedScript } from '../app/shared-dirs.js';
import { readProgram, withArguments } from '../app/shell-program.js';
import { type AppUnits, buildSlot } from './units.js';

const stageProgram = readProgram('stage-release.sh');
const jobProgram = readProgram('release-job.sh');

/** A signal that never aborts, for jobs that should stop only on timeout. */
const noSignal = new AbortController().signal;

/**
 * Installs, verifies and deletes a supervised app's releases, in jobs that run as the app's user.
 * Next to each release is an inventory of its files, taken after the build. The running app cannot
 * write to the release or the inventory, so any later difference counts as damage.
 */
export class ReleaseJobs {
  readonly #units: AppUnits;
  readonly #timeoutMs: number;

  constructor(units: AppUnits, timeoutMs: number) {
    this.#units = units;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Copies a release to its final location before it is built, because a build may embed absolute
   * paths. An existing directory is moved aside.
   */
  async copy(spec: Spec, shared: readonly string[], step: StepContext): Promise<void> {
    const { enter, signal } = step;
    const staging = join(this.#units.controlDir, 'incoming');
    const files = await step.fetchFiles();
    enter('installing');
    await removeDir(staging);
    try {
      const onProgress = (fraction: number) => enter(`installing ${Math.floor(100 * fraction)} %`);
      // The staging directory inherits the app's group and is closed to all other users. The same
      // holds for the copy that the job makes.
      await mkdir(staging);
      await chmod(staging, 0o750);
      await files.install(join(staging, 'files'), { modifiedMs: spec.atMs, signal, onProgress });
      const options = { dir: staging, signal, timeoutMs: this.#timeoutMs };
      await runCommand(stageProgram, { ...options, name: 'staging the release' });
      const action = ['copy', staging, linkSharedScript(this.#units.sharedDir, shared)];
      await this.#run('installing the release', spec.version, action, signal);
    } finally {
      await removeDir(staging);
    }
  }

  /** Takes the inventory, and syncs the release to disk. */
  async seal(version: string, signal: AbortSignal): Promise<void> {
    await this.#run('syncing the release', version, ['seal'], signal);
  }

  /** Restores the directory that `copy` moved aside. */
  async restore(version: string): Promise<void> {
    await this.#run('restoring the release', version, ['restore'], noSignal);
  }

  /** Adds links for directories that were added to `shared` after the release was installed. */
  async link(version: string, shared: readonly string[], signal: AbortSignal): Promise<void> {
    if (shared.length === 0) return;
    const action = ['link', linkSharedScript(this.#units.sharedDir, shared)];
    await this.#run("linking 'shared'", version, action, signal);
  }

  /**
   * Describes how the release differs from its inventory, or returns undefined if it matches.
   * Additional files don't count as damage.
   */
  async verify(version: string, signal: AbortSignal): Promise<string | undefined> {
    const output = await this.#run('verifying the release', version, ['verify'], signal);
    const [count, ...findings] = output.trimEnd().split('\n');
    return describeDamage(findings, Number(count));
  }

  async touch(version: string, modifiedMs: number, signal: AbortSignal): Promise<void> {
    await this.#run('touch', version, ['touch', touchScript(modifiedMs)], signal);
  }

  async delete(version: string): Promise<void> {
    await this.#run('deleting the release', version, ['delete'], noSignal);
  }

  #run(
    name: string,
    version: string,
    action: readonly string[],
    signal: AbortSignal,
  ): Promise<string> {
    const script = withArguments(jobProgram, [this.#units.releasesDir, version, ...action]);
    return this.#units.run(script, {
      name,
      slot: buildSlot,
      version,
      timeoutMs: this.#timeoutMs,
      signal,
    });
  }
}
