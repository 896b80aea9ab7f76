import { lstat, readlink, rename, rm, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { abortable, syncDir, unlessMissing, withReservedSpace } from '@tserf/agent/experimental';
import { shellWord } from '@tserf/agent/plugin';
import { webProcess } from '../app/names.js';
import type { Settings } from '../app/settings.js';
import { readProgram } from '../app/shell-program.js';
import type { AppUnits } from './units.js';

const stopProgram = readProgram('stop-process.sh');

/** The name of the second instance of `web`. No process has an underscore in its name. */
const secondWeb = `${webProcess}_2`;

/** Returns the instance in which a process runs with these settings. */
export function instanceOf(process: string, { isSecond }: Pick<Settings, 'isSecond'> = {}): string {
  return process === webProcess && isSecond ? secondWeb : process;
}

export function instancesOf(process: string): string[] {
  return process === webProcess ? [webProcess, secondWeb] : [process];
}

/**
 * The long-running processes of one app, by the name of their instance. Each has a script `run.NAME`,
 * and a unit of its own.
 */
export class AppProcesses {
  readonly #units: AppUnits;
  /** For web servers that serve the release's static files. */
  readonly #currentLink: string;
  readonly #startedAtMs = new Map<string, number>();
  /** By verb and process. Each resolves when the last such request has ended. */
  readonly #requests = new Map<string, Promise<unknown>>();

  constructor(units: AppUnits) {
    this.#units = units;
    this.#currentLink = join(units.controlDir, 'current');
  }

  /** The version that the next start or boot will run. */
  async current(): Promise<string | undefined> {
    const target = await unlessMissing(readlink(this.#currentLink));
    return target && basename(target);
  }

  /** The processes that have a script or are running, including those of an earlier release. */
  async names(): Promise<string[]> {
    return [...new Set([...(await this.#units.scriptNames('run')), ...(await this.running())])];
  }

  /** The processes whose units are running, even if their scripts have been deleted. */
  async running(): Promise<string[]> {
    return (await this.#units.running()).filter((name) => !name.includes('.'));
  }

  /** Sets the scripts that start the processes, by name. */
  async define(
    version: string,
    scripts: ReadonlyMap<string, string>,
    stopTimeoutMs: number,
  ): Promise<void> {
    const preamble = [
      `echo ${Math.ceil(stopTimeoutMs)} >"$RUNTIME_DIRECTORY/.stop-timeout"`,
      `ln -sfn ${shellWord(version)} "$RUNTIME_DIRECTORY/.started"`,
    ];
    await this.#units.writeScript('stop', stopProgram);
    for (const [name, script] of scripts)
      await this.#units.writeScript(`run.${name}`, [...preamble, script].join('\n'));
  }

  async select(version: string): Promise<void> {
    const { controlDir } = this.#units;
    const next = `${this.#currentLink}.new`;
    await withReservedSpace(controlDir, async () => {
      await rm(next, { force: true });
      await symlink(join('..', 'releases', version), next);
      await rename(next, this.#currentLink);
    });
    await syncDir(controlDir);
  }

  /**
   * Starts or restarts these processes, and enables them at boot. Succeeds even if a process exits
   * immediately.
   */
  async start(names: readonly string[], signal?: AbortSignal): Promise<void> {
    await this.#request('start', names, signal);
    for (const name of names) this.#startedAtMs.set(name, Date.now());
  }

  /** When this agent last started a process, in milliseconds since the epoch. */
  startedAtMs(name: string): number | undefined {
    return this.#startedAtMs.get(name);
  }

  /** Stops these processes, and deletes their scripts. */
  async remove(names: readonly string[], signal?: AbortSignal): Promise<void> {
    await this.#request('stop', names, signal);
    for (const name of names) await this.#units.deleteScript(`run.${name}`);
  }

  /** Stops all processes, and disables them at boot. */
  async stop(): Promise<void> {
    await this.#request('stop', await this.names());
  }

  /** Stops all processes, and forgets their release. */
  async deselect(): Promise<void> {
    await this.remove(await this.names());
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

  /**
   * An abort only ends the wait, because systemd goes on. It merges two restarts of a unit, but a
   * restart and a stop would cancel each other, so those take turns.
   */
  async #request(verb: 'start' | 'stop', names: readonly string[], signal?: AbortSignal) {
    if (names.length === 0) return;
    const opposite = verb === 'start' ? 'stop' : 'start';
    const earlier = names.map((name) => this.#requests.get(`${opposite} ${name}`));
    await abortable(signal, () => Promise.all(earlier));
    await abortable(signal, () => {
      const request = this.#units.request(verb, names);
      for (const name of names)
        this.#requests.set(`${verb} ${name}`, Promise.allSettled([request]));
      return request;
    });
  }

  #startedLink(name: string): string {
    return join(this.#units.runtimeDir, name, '.started');
  }
}
