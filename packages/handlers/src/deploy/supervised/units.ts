import { lstat, readdir, readFile, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import {
  ControlError,
  createMutex,
  pause,
  requestControl,
  reserveSpace,
  unlessMissing,
  withReservedSpace,
} from '@tserf/agent/experimental';
import { replaceFile, ShellCommandError, shellWord } from '@tserf/agent/plugin';
import type { CommandRemedy } from '../../shared/command-remedies.js';
import { appUserPrefix, userNames } from '../../shared/listeners.js';
import { longOutputRemedy } from '../app/remedies.js';
import { countOomKills, failureOf } from './unit-result.js';

/** An empty file among the scripts, which outlasts the loss of the agent's state. */
const secretsNote = 'had-secrets';

/** The directories of all apps, and the function that sends requests to the root script. */
interface AppSystem {
  readonly appsDir: string;
  readonly runtimeDir: string;
  readonly unitsDir: string;
  readonly userNames: typeof userNames;
  readonly request: typeof requestControl;
}

/** These paths must match the units and the root script `tserf-control`. */
const systemd: AppSystem = {
  appsDir: '/var/lib/tserf-apps',
  runtimeDir: '/run/tserf-apps',
  unitsDir: '/etc/systemd/system',
  userNames,
  request: requestControl,
};

/** A slot runs one script at a time. Any number of slots run at once. */
export interface Slot {
  /**
   * - `build` can write to its release, and yields memory and CPU to the running app.
   * - `task` has the same access as the app's processes. It is for health checks and consoles.
   * - `job` is like `task`, but its output goes to the journal.
   */
  readonly kind: 'build' | 'task' | 'job';
  /** Letters, digits and dashes. */
  readonly name: string;
}

/** Builds, migrations and most other work on releases take turns in this slot. */
export const buildSlot: Slot = { kind: 'build', name: 'release' };

export interface ScriptOptions {
  /** The script's name in error messages, such as `'build'`. */
  readonly name: string;
  readonly slot: Slot;
  /** Keeps the end of a `build` slot's output for `tserf logs`, under this name. */
  readonly label?: string;
  /** The release that the script uses. See `usersOf`. */
  readonly version: string;
  /** systemd enforces it, even while the agent is down. By default, there is no limit. */
  readonly timeoutMs?: number;
  readonly remedy?: CommandRemedy;
  /** Stops the script and all its processes. */
  readonly signal: AbortSignal;
  /** Keep the script running when the signal aborts, and only stop waiting for it. */
  readonly isUninterruptible?: boolean;
  /**
   * Whether to start even on a full disk, as `build` slots do. Health checks and jobs must not, or
   * the reserve would be gone by the time it is needed.
   */
  readonly usesReserve?: boolean;
  /**
   * When a job fell due. A run that an earlier agent has started takes the place of this one, unless
   * it had ended by then.
   */
  readonly dueMs?: number;
}

/** The exit status of `tserf-control` while the slot is in use. */
const busyStatus = 75;
const busyRetryMs = 500;

/**
 * For this long after a busy response, assume that the slot still runs the earlier script
 * rather than ours.
 */
const busyPresumedMs = 3_000;

/** With less free space than this, the next deploy might not even start. */
const nearlyFullBytes = 64 * 1_024 ** 2;

/** A full disk still has what was just released from the reserve, and what a file system holds back. */
const fullBytes = 1_024 ** 2;

/**
 * The scripts that are running or waiting, by path. They outlive `AppUnits` instances, which are
 * replaced on reload.
 */
const queues = new Map<string, { serialize: ReturnType<typeof createMutex>; length: number }>();

/**
 * The user, directories and systemd units of one app. The agent writes scripts to `control`, and
 * asks root to run them as the app's user. It never opens or deletes anything under `releases` or
 * `shared`, where the app could have planted links.
 */
export class AppUnits {
  /** Writable by the agent, and readable by the app. */
  readonly controlDir: string;
  /** Each release is writable only by its own `build` scripts. */
  readonly releasesDir: string;
  /** Writable by the app. Also its home directory. */
  readonly sharedDir: string;
  /** Contains the `writable` directories of each release. */
  readonly writableDir: string;
  /** The home directory of `build`. The running app cannot write to it. */
  readonly cacheDir: string;
  /** A named pipe that only the agent and root can open. */
  readonly inputPipe: string;
  /** systemd keeps a directory in here for each unit, while that is running. */
  readonly runtimeDir: string;
  readonly #app: string;
  readonly #dir: string;
  readonly #system: AppSystem;

  constructor(app: string, system = systemd) {
    this.#app = app;
    this.#system = system;
    this.#dir = join(system.appsDir, app);
    this.controlDir = join(this.#dir, 'control');
    this.releasesDir = join(this.#dir, 'releases');
    this.sharedDir = join(this.#dir, 'shared');
    this.writableDir = join(this.#dir, 'writable');
    this.cacheDir = join(this.#dir, 'cache');
    this.inputPipe = join(this.#dir, 'io', 'input');
    this.runtimeDir = join(system.runtimeDir, app);
  }

  /** Creates the user and the directories, or gives restored ones to the user. Idempotent. */
  async create(): Promise<void> {
    await this.request('add');
    await this.#deleteForeignFiles();
    // If it couldn't write a script, the agent could neither clean up a full disk nor roll back.
    await reserveSpace(this.controlDir);
  }

  async isDiskNearlyFull(): Promise<boolean> {
    const { bavail, bsize } = await statfs(this.controlDir);
    return bavail * bsize < nearlyFullBytes;
  }

  async exists(): Promise<boolean> {
    return (await unlessMissing(lstat(this.#dir))) !== undefined;
  }

  /** Whether a release has ever been selected with secrets. */
  async hadSecrets(): Promise<boolean> {
    return (await unlessMissing(lstat(join(this.controlDir, secretsNote)))) !== undefined;
  }

  async noteSecrets(): Promise<void> {
    if (!(await this.hadSecrets())) await this.writeScript(secretsNote, '');
  }

  /** Without the user, nothing of the app can run, and the root script only accepts `add`. */
  async hasUser(): Promise<boolean> {
    return [...(await this.#system.userNames()).values()].includes(this.user);
  }

  /** Whether the app's user exists and owns its directories, unlike after a restore. */
  async isOwnedByUser(): Promise<boolean> {
    const cache = await unlessMissing(lstat(this.cacheDir));
    const owner = cache && (await this.#system.userNames()).get(String(cache.uid));
    return owner === this.user;
  }

  /** Whether any of the app's processes has a unit. */
  async hasUnit(): Promise<boolean> {
    const units = await readdir(this.#system.unitsDir);
    return (await this.scriptNames('run')).some((name) =>
      units.includes(`tserf-app-run-${name}@${this.#app}.service`),
    );
  }

  /** Whether a process has its script and its unit, and that unit is enabled. */
  async startsAtBoot(name: string): Promise<boolean> {
    const unit = `tserf-app-run-${name}@${this.#app}.service`;
    const link = join(this.#system.unitsDir, 'multi-user.target.wants', unit);
    if ((await unlessMissing(stat(link))) === undefined) return false;
    return (await this.scriptNames('run')).includes(name);
  }

  async hasRelease(version: string): Promise<boolean> {
    return (await unlessMissing(lstat(join(this.releasesDir, version)))) !== undefined;
  }

  /** Whether a release has a directory in `writableDir`, which may outlast the release's own. */
  async hasWritable(version: string): Promise<boolean> {
    return (await unlessMissing(lstat(join(this.writableDir, version)))) !== undefined;
  }

  /** The app's user, who has a group of the same name. */
  get user(): string {
    return appUserPrefix + this.#app;
  }

  async releaseNames(): Promise<string[]> {
    return (await unlessMissing(readdir(this.releasesDir))) ?? [];
  }

  /** Stops the app, and deletes the user and all files, including `shared`. */
  async destroy(): Promise<void> {
    await this.request('destroy');
  }

  /**
   * Runs a shell script as the app's user, and resolves to the tail of its output. Any processes
   * that it leaves behind are killed.
   *
   * @throws {ShellCommandError} If it fails or times out.
   */
  async run(script: string, options: ScriptOptions): Promise<string> {
    const path = this.#pathOf(options.slot);
    const queue = queues.get(path) ?? { serialize: createMutex(), length: 0 };
    queues.set(path, queue);
    queue.length += 1;
    try {
      return await queue.serialize(() => this.#run(script, options));
    } finally {
      queue.length -= 1;
      if (queue.length === 0) queues.delete(path);
    }
  }

  /** The file with the whole output of the last script in a `build` slot. */
  outputOf(slot: Slot): string {
    return join(this.#dir, 'io', fileOf(slot));
  }

  /** Stops the script in a slot, if there is one, even if an earlier agent has started it. */
  async cancel(slot: Slot): Promise<void> {
    // Without its script, a unit that is just being started ends by itself.
    await this.deleteScript(fileOf(slot));
    await this.request('cancel', [slot.kind, slot.name]);
  }

  /** The slots that are running, or have a script, which may have ended while the agent was down. */
  async slots(kinds: readonly Slot['kind'][]): Promise<Slot[]> {
    const files = [...new Set([...(await this.controlFiles()), ...(await this.running())])];
    return kinds.flatMap((kind) => namesOf(kind, files).map((name) => ({ kind, name })));
  }

  /** What is running, even if its script has been deleted: `NAME` for a process, `KIND.NAME` for a slot. */
  async running(): Promise<string[]> {
    return (await unlessMissing(readdir(this.runtimeDir))) ?? [];
  }

  /** The jobs and tasks that are using a release. */
  async usersOf(version: string): Promise<Slot[]> {
    const users: Slot[] = [];
    for (const slot of await this.slots(['job', 'task'])) {
      const path = this.#pathOf(slot);
      const script = await unlessMissing(readFile(path, 'utf8'));
      if (!script?.startsWith(headerOf(version))) continue;
      if (queues.has(path) || (await this.#isRunning(slot))) users.push(slot);
    }
    return users;
  }

  async controlFiles(): Promise<string[]> {
    return (await unlessMissing(readdir(this.controlDir))) ?? [];
  }

  /** Lists the names of the scripts `KIND.NAME`. */
  async scriptNames(kind: Slot['kind'] | 'run'): Promise<string[]> {
    return namesOf(kind, await this.controlFiles());
  }

  async writeScript(file: string, script: string, { usesReserve = true } = {}): Promise<void> {
    const write = () => replaceFile(join(this.controlDir, file), script, 0o640);
    await (usesReserve ? withReservedSpace(this.controlDir, write) : write());
  }

  deleteScript(file: string): Promise<void> {
    return rm(join(this.controlDir, file), { force: true });
  }

  /** Sends a request about this app to the root script. */
  request(verb: string, words: readonly string[] = [], signal?: AbortSignal): Promise<string[]> {
    return this.#system.request(['app', verb, this.#app, ...words], { signal });
  }

  /**
   * Restored scripts may belong to another group, and would keep it when they are replaced. That
   * group could read their secrets, and the app could not.
   */
  async #deleteForeignFiles(): Promise<void> {
    const { gid } = await lstat(this.controlDir);
    for (const file of await readdir(this.controlDir)) {
      const stats = await unlessMissing(lstat(join(this.controlDir, file)));
      if (stats?.isFile() && stats.gid !== gid) await this.deleteScript(file);
    }
  }

  async #run(script: string, options: ScriptOptions): Promise<string> {
    const { name, slot, label, signal, timeoutMs = 0 } = options;
    signal.throwIfAborted();
    const oomKills = await countOomKills();
    try {
      const [result = '', ...lines] =
        (await this.#earlierResult(options)) ?? (await this.#runWhenFree(script, options));
      const output = lines.join('\n');
      const failure = failureOf(result, timeoutMs, (await countOomKills()) > oomKills);
      if (failure === undefined) return output;
      const advice =
        (slot.kind === 'build' ? await this.#diskProblem() : undefined) ??
        options.remedy?.({ hasTimedOut: failure.hasTimedOut ?? false, output }) ??
        (label === undefined ? undefined : longOutputRemedy(this.#app, label, output));
      const text = advice === undefined ? failure.text : `${failure.text}; ${advice}`;
      throw new ShellCommandError(name, text, output, failure);
    } finally {
      // The script contains secrets, but that of a job that goes on still marks its release.
      if (slot.kind !== 'job' || !signal.aborted) await this.deleteScript(fileOf(slot));
    }
  }

  /** A script's output is kept on the same disk, so it may be unable to say this itself. */
  async #diskProblem(): Promise<string | undefined> {
    const disk = await unlessMissing(statfs(this.#dir));
    if (disk === undefined) return undefined;
    if (disk.bavail * disk.bsize < fullBytes) return `the disk of ${this.#dir} is full`;
    // Btrfs has no limit, and reports zero for both.
    const lacksInodes = disk.files > 0 && disk.ffree === 0;
    return lacksInodes ? `the disk of ${this.#dir} has no inodes left` : undefined;
  }

  /** A job's script exists until its result has been read. A reboot leaves no result. */
  async #earlierResult({ slot, dueMs, signal }: ScriptOptions): Promise<string[] | undefined> {
    if (dueMs === undefined || !(await unlessMissing(lstat(this.#pathOf(slot))))) return undefined;
    const lines = await this.request('wait', [slot.kind, slot.name, String(dueMs / 1_000)], signal);
    return lines.length > 0 ? lines : undefined;
  }

  /** A script that was started before the agent restarted may still be running. */
  async #runWhenFree(script: string, options: ScriptOptions): Promise<string[]> {
    const { slot, version, signal, timeoutMs = 0, usesReserve = slot.kind === 'build' } = options;
    const words = [slot.kind, slot.name];
    const label = options.label === undefined ? [] : [options.label];
    await this.writeScript(fileOf(slot), headerOf(version) + script, { usesReserve });
    let busyUntilMs = 0;
    while (!signal.aborted) {
      try {
        return await this.request(
          'run',
          [...words, String(Math.ceil(timeoutMs)), version, ...label],
          signal,
        );
      } catch (error) {
        if (signal.aborted && !isBusy(error)) break;
        if (!isBusy(error)) throw error;
      }
      busyUntilMs = performance.now() + busyPresumedMs;
      await pause(busyRetryMs, signal);
    }
    // The earlier script may be a migration, which must not be stopped before its timeout.
    if (!options.isUninterruptible && performance.now() >= busyUntilMs) await this.cancel(slot);
    throw signal.reason;
  }

  async #isRunning(slot: Slot): Promise<boolean> {
    return (await unlessMissing(lstat(join(this.runtimeDir, fileOf(slot))))) !== undefined;
  }

  #pathOf(slot: Slot): string {
    return join(this.controlDir, fileOf(slot));
  }
}

/** Builds a script that runs a configured command in a directory. */
export function commandScript(
  command: string,
  dir: string,
  environment: Readonly<Record<string, string>>,
): string {
  const exports = Object.entries(environment).map(
    ([name, value]) => `export ${name}=${shellWord(value)}`,
  );
  // With -e, a multiline command fails as soon as any of its lines does.
  const lines = [`cd ${shellWord(dir)}`, ...exports, `exec /bin/sh -ec ${shellWord(command)}`];
  return `set -e\n${lines.join('\n')}\n`;
}

function fileOf({ kind, name }: Slot): string {
  return `${kind}.${name}`;
}

function namesOf(kind: Slot['kind'] | 'run', files: readonly string[]): string[] {
  const pattern = new RegExp(`^${kind}\\.([\\w-]+)$`);
  return files.flatMap((file) => pattern.exec(file)?.[1] ?? []);
}

function headerOf(version: string): string {
  return `# Uses the release ${version}\n`;
}

function isBusy(error: unknown): boolean {
  return error instanceof ControlError && error.status === busyStatus;
}
