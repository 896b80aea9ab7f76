import { lstat, open, readdir, readlink, rename, rm, statfs, symlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import {
  ControlError,
  createMutex,
  errorCode,
  formatGoDuration,
  pause,
  replaceFile,
  requestControl,
  reserveSpace,
  ShellCommandError,
  shellWord,
  syncDir,
  withReservedSpace,
  withSignal,
} from '@tserf/agent/plugin';
import { unlessMissing } from '../../shared/unless-missing.js';

/** The apps directory, and the function that sends requests to the root helper. */
interface AppSystem {
  readonly appsDir: string;
  readonly request: typeof requestControl;
}

/** This path must match the units and the root script `tserf-control`. */
const systemd: AppSystem = { appsDir: '/var/lib/tserf-apps', request: requestControl };

/**
 * The `job` slot is for scripts that may write to releases. Health commands use the separate
 * `check` slot, so that they never wait for a build.
 */
type Slot = 'job' | 'check';

export interface UnitJobOptions {
  /** The job's name in error messages, such as `'build'`. */
  readonly name: string;
  readonly slot?: Slot;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Keep the job running when the signal aborts, because stopping it halfway would be harmful. */
  readonly isUninterruptible?: boolean;
}

interface JobFailure {
  readonly text: string;
  readonly wasKilled: boolean;
}

/** The exit status of `tserf-control` while the slot is in use. */
const busyStatus = 75;
const busyRetryMs = 500;

/**
 * For this long after a busy response, assume that the job in the slot is still the earlier job
 * rather than ours.
 */
const busyPresumedMs = 3_000;

/** With less free space than this, the next deploy might not even start. */
const nearlyFullBytes = 64 * 1_024 ** 2;

const outputLimitBytes = 64 * 1_024;

/**
 * Job queues, keyed by app and slot. They outlive `AppUnits` instances, which are replaced on
 * reload.
 */
const queues = new Map<string, ReturnType<typeof createMutex>>();

/**
 * The user, directories and systemd units of one app. The agent writes scripts to `control`, and
 * asks root to run them as the app's user. It never opens or deletes anything under `releases` or
 * `shared`, where the app could have planted links.
 */
export class AppUnits {
  /** Writable by the agent, and readable by the app. */
  readonly controlDir: string;
  /** Writable by jobs. */
  readonly releasesDir: string;
  /** Writable by the app. Also its home directory. */
  readonly sharedDir: string;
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
  }

  /** Creates the user and the directories. Idempotent. */
  async create(): Promise<void> {
    await this.#request('add');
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

  async hasRelease(version: string): Promise<boolean> {
    return (await unlessMissing(lstat(join(this.releasesDir, version)))) !== undefined;
  }

  /** The names in `releases`, which the app's jobs can choose freely. */
  async releaseNames(): Promise<string[]> {
    return (await unlessMissing(readdir(this.releasesDir))) ?? [];
  }

  /** The version that the next start or boot will run. */
  async current(): Promise<string | undefined> {
    const target = await unlessMissing(readlink(join(this.controlDir, 'current')));
    return target && basename(target);
  }

  /**
   * Sets the script that starts the app. The `current` link is for web servers that serve the
   * release's static files.
   */
  async select(version: string, script: string): Promise<void> {
    const next = join(this.controlDir, 'current.new');
    await this.#writeScript('run', script);
    await withReservedSpace(this.controlDir, async () => {
      await rm(next, { force: true });
      await symlink(join('..', 'releases', version), next);
      await rename(next, join(this.controlDir, 'current'));
    });
    await syncDir(this.controlDir);
  }

  /**
   * Starts or restarts the app, and enables it at boot. Succeeds even if the app exits immediately.
   */
  async start(): Promise<void> {
    await this.#request('start');
  }

  /** Stops the app, and disables it at boot. */
  async stop(): Promise<void> {
    await this.#request('stop');
  }

  /** Stops the app, and forgets its release. */
  async deselect(): Promise<void> {
    await this.stop();
    for (const name of ['current', 'run']) await rm(join(this.controlDir, name), { force: true });
    await syncDir(this.controlDir);
  }

  /** Stops the app, and deletes the user and all files, including `shared`. */
  async destroy(): Promise<void> {
    await this.#request('destroy');
  }

  /**
   * How long the app's process has been running; undefined if it isn't. systemd deletes the runtime
   * directory when the process exits.
   */
  async uptimeMs(): Promise<number | undefined> {
    const stats = await unlessMissing(lstat(`/run/tserf-app-${this.#app}/.started`));
    // Take the absolute value, because the clock may have been set back.
    return stats && Math.abs(Date.now() - stats.mtimeMs);
  }

  /** The version that the app's process was started with; undefined if it isn't running. */
  async startedVersion(): Promise<string | undefined> {
    return unlessMissing(readlink(`/run/tserf-app-${this.#app}/.started`));
  }

  /**
   * Runs a shell script as the app's user, and resolves to the tail of its output. Any processes
   * that it leaves behind are killed.
   *
   * @throws {ShellCommandError} If it fails or times out.
   */
  run(script: string, options: UnitJobOptions): Promise<string> {
    const { slot = 'job', signal } = options;
    const key = `${this.#app} ${slot}`;
    const serialize = queues.get(key) ?? createMutex();
    queues.set(key, serialize);
    return serialize(async () => {
      signal.throwIfAborted();
      // The script contains secrets, so it is deleted afterward.
      await this.#writeScript(slot, script);
      try {
        const failure = await this.#runScript(slot, options);
        const output = await tail(join(this.#dir, `${slot}.log`));
        if (failure === undefined) return output;
        throw new ShellCommandError(options.name, failure.text, output, failure);
      } finally {
        await rm(join(this.controlDir, slot), { force: true });
      }
    });
  }

  async #writeScript(name: Slot | 'run', script: string): Promise<void> {
    const write = () => replaceFile(join(this.controlDir, name), script, 0o640);
    // Don't let health checks use the reserve, or it would be gone by the time it is needed.
    await (name === 'check' ? write() : withReservedSpace(this.controlDir, write));
  }

  /** Resolves to the job's failure, or to undefined on success. */
  async #runScript(slot: Slot, options: UnitJobOptions): Promise<JobFailure | undefined> {
    const { signal, timeoutMs } = options;
    let busyUntilMs = 0;
    return withSignal([signal], timeoutMs, async (limited) => {
      try {
        // A job started before the agent restarted may still be running.
        while (!(await this.#runUnlessBusy(slot, limited))) {
          busyUntilMs = performance.now() + busyPresumedMs;
          await pause(busyRetryMs, limited);
          limited.throwIfAborted();
        }
        return undefined;
      } catch (error) {
        if (!limited.aborted) return failureOf(error);
        // When aborted, don't cancel an uninterruptible job or an earlier job that still holds the
        // slot. The earlier job may be a migration, which must not be stopped before its timeout.
        const isSpared = options.isUninterruptible || performance.now() < busyUntilMs;
        if (!signal.aborted || !isSpared) await this.#request('cancel', [slot]);
        signal.throwIfAborted();
        return { text: `timed out after ${formatGoDuration(timeoutMs)}`, wasKilled: true };
      }
    });
  }

  /** Resolves to false if the slot is in use. */
  async #runUnlessBusy(slot: Slot, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#request('run', [slot], signal);
      return true;
    } catch (error) {
      if (error instanceof ControlError && error.status === busyStatus) return false;
      throw error;
    }
  }

  #request(verb: string, words: readonly string[] = [], signal?: AbortSignal): Promise<string[]> {
    return this.#system.request(['app', verb, this.#app, ...words], { signal });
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

/** Builds the script that starts the app. It leaves a link for `uptimeMs` and `startedVersion`. */
export function startScript(version: string, script: string): string {
  return `ln -sfn ${shellWord(version)} "$RUNTIME_DIRECTORY/.started"\n${script}`;
}

/**
 * Parses the failed unit's properties from the output of `tserf-control`. Rethrows other errors.
 */
function failureOf(error: unknown): JobFailure {
  const text = error instanceof ControlError ? error.message : '';
  const result = /^Result=(.+)$/m.exec(text)?.[1];
  const status = /^ExecMainStatus=(\d+)$/m.exec(text)?.[1];
  if (result === undefined) throw error;
  if (result === 'exit-code') return { text: `exit status ${status}`, wasKilled: false };
  const reasons: Readonly<Record<string, string>> = {
    signal: `killed by signal ${status}`,
    'core-dump': `killed by signal ${status}`,
    'oom-kill': 'out of memory',
  };
  return { text: reasons[result] ?? `stopped by systemd: ${result}`, wasKilled: true };
}

/** Reads the tail of a job's log, which has no size limit. */
async function tail(path: string): Promise<string> {
  try {
    const file = await open(path, 'r');
    try {
      const position = Math.max(0, (await file.stat()).size - outputLimitBytes);
      const { buffer, bytesRead } = await file.read(Buffer.alloc(outputLimitBytes), { position });
      return buffer.toString('utf8', 0, bytesRead);
    } finally {
      await file.close();
    }
  } catch (error) {
    return `cannot read ${path}: ${errorCode(error)}`;
  }
}
