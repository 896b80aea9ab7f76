import { lstat, readlink, rename, rm, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { shellWord, syncDir, withReservedSpace } from '@tserf/agent/plugin';
import { unlessMissing } from '../../shared/unless-missing.js';
import { readProgram } from '../app/shell-program.js';
import type { AppUnits } from './units.js';

const stopProgram = readProgram('stop-process.sh');

/** The long-running processes of one app. Each has a script `run.NAME`, and a unit of its own. */
export class AppProcesses {
  readonly #units: AppUnits;
  /** For web servers that serve the release's static files. */
  readonly #currentLink: string;

  constructor(units: AppUnits) {
    this.#units = units;
    this.#currentLink = join(units.controlDir, 'current');
  }

  /** The version that the next start or boot will run. */
  async current(): Promise<string | undefined> {
    const target = await unlessMissing(readlink(this.#currentLink));
    return target && basename(target);
  }

  /** Includes the processes of an earlier release until they have been stopped. */
  names(): Promise<string[]> {
    return this.#units.scriptNames('run');
  }

  /** Sets the scripts that start the processes, by name. */
  async select(
    version: string,
    scripts: ReadonlyMap<string, string>,
    stopTimeoutMs: number,
  ): Promise<void> {
    const { controlDir } = this.#units;
    const preamble = [
      `echo ${Math.ceil(stopTimeoutMs)} >"$RUNTIME_DIRECTORY/.stop-timeout"`,
      `ln -sfn ${shellWord(version)} "$RUNTIME_DIRECTORY/.started"`,
    ];
    await this.#units.writeScript('stop', stopProgram);
    for (const [name, script] of scripts)
      await this.#units.writeScript(`run.${name}`, [...preamble, script].join('\n'));
    const next = `${this.#currentLink}.new`;
    await withReservedSpace(controlDir, async () => {
      await rm(next, { force: true });
      await symlink(join('..', 'releases', version), next);
      await rename(next, this.#currentLink);
    });
    await syncDir(controlDir);
  }

  /**
   * Starts or restarts these processes, enables them at boot, and removes all others. Succeeds even
   * if a process exits immediately.
   */
  async start(names: readonly string[]): Promise<void> {
    await this.#remove((await this.names()).filter((name) => !names.includes(name)));
    await this.#units.request('start', names);
  }

  /** Stops all processes, and disables them at boot. */
  async stop(): Promise<void> {
    await this.#stop(await this.names());
  }

  /** Stops all processes, and forgets their release. */
  async deselect(): Promise<void> {
    await this.#remove(await this.names());
    await rm(this.#currentLink, { force: true });
    await syncDir(this.#units.controlDir);
  }

  /** How long a process has been running; undefined if it isn't. */
  async uptimeMs(name: string): Promise<number | undefined> {
    const stats = await unlessMissing(lstat(this.#startedLink(name)));
    // Take the absolute value, because the clock may have been set back.
    return stats && Math.abs(Date.now() - stats.mtimeMs);
  }

  /** The version that a process was started with; undefined if it isn't running. */
  startedVersion(name: string): Promise<string | undefined> {
    return unlessMissing(readlink(this.#startedLink(name)));
  }

  async #stop(names: readonly string[]): Promise<void> {
    if (names.length > 0) await this.#units.request('stop', names);
  }

  async #remove(names: readonly string[]): Promise<void> {
    await this.#stop(names);
    for (const name of names) await this.#units.deleteScript(`run.${name}`);
  }

  #startedLink(name: string): string {
    return join(this.#units.runtimeDir, name, '.started');
  }
}
