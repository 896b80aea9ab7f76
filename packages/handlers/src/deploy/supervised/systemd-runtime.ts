import { join } from 'node:path';
import {
  type Check,
  checkSchema,
  pause,
  reasonOf,
  ShellCommandError,
  TserfError,
} from '@tserf/agent/plugin';
import {
  healthOf,
  lastLines,
  manifestOf,
  type Preview,
  type ResourceHealth,
  type StepContext,
  StepError,
} from '@tserf/rollout';
import type { LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import type { AppConsole } from '../app/console.js';
import { changesSince } from '../app/file-release.js';
import { mainProcessOf, versionProblem } from '../app/names.js';
import { defaultDrainMs, type Job } from '../app/options.js';
import type { Current, Release } from '../app/release.js';
import type {
  InstallStep,
  JobRun,
  RunningSettings,
  Runtime,
  RuntimeContext,
} from '../app/runtime.js';
import { environmentOf, type Settings } from '../app/settings.js';
import { runConsoleUnit } from './console.js';
import { foreignListener } from './foreign-listener.js';
import { failureOutput, type JournalEntry, readJournal } from './journal.js';
import { AppProcesses } from './processes.js';
import { ReleaseJobs } from './release-jobs.js';
import { AppUnits, buildSlot, commandScript, type ScriptOptions, type Slot } from './units.js';

/**
 * Without `health`, an app is healthy while its process is running. This placeholder check only
 * provides the polling interval.
 */
const processCheck = checkSchema.parse({ command: 'true', every: '5s' });

/**
 * The minimum uptime for a process to count as healthy. A process in a crash loop never reaches it.
 * Any earlier, the health check could be answered by another process on the same port.
 */
const startedMs = 2_000;

/** Exceeds the time that `tserf.service` has to stop. */
const shutdownMs = 20_000;

const checkSlot: Slot = { kind: 'task', name: 'check' };

/** Maximum length of a displayed line, in characters. */
const shownLineLimit = 2_000;

/** Runs an app and all its commands under systemd, as the app's own user. */
export class SystemdRuntime implements Runtime {
  readonly defaultDrainMs = defaultDrainMs;
  readonly #context: RuntimeContext;
  readonly #units: AppUnits;
  readonly #processes: AppProcesses;
  /** When this agent last started the app, on the monotonic clock. */
  #startedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: RuntimeContext) {
    this.#context = context;
    this.#units = new AppUnits(context.name);
    this.#processes = new AppProcesses(this.#units);
  }

  async current(): Promise<Current | undefined> {
    const version = await this.#processes.current();
    if (version === undefined) return undefined;
    return { name: version, version, is: (release) => release.version === version };
  }

  async isEmpty(): Promise<boolean> {
    const current = await this.#processes.current();
    return current === undefined || !(await this.#units.hasRelease(current));
  }

  has({ version }: Release): Promise<boolean> {
    return this.#units.hasRelease(version);
  }

  async discover(): Promise<Release[]> {
    return (await this.#units.releaseNames())
      .filter((name) => versionProblem(name) === undefined)
      .map((version) => ({ version, content: {}, location: { runtime: 'systemd' } }));
  }

  async difference(release: Release): Promise<string | undefined> {
    const current = await this.#processes.current();
    if (current !== release.version) return `it is running ${current ?? 'no release'}`;
    for (const name of await this.#processes.names()) {
      // The app can replace the link, so its target is never shown.
      const started = await this.#processes.startedVersion(name);
      if (started !== undefined && started !== current)
        return `its process ${name} runs another release`;
    }
    return (await this.has(release)) ? undefined : this.#missing(release);
  }

  async preview(_: Settings, running: Release | undefined, step: StepContext): Promise<Preview> {
    const files = await step.fetchFiles({ isListOnly: true });
    return { changes: await changesSince(files, manifestOf(running)) };
  }

  portHolder(port: number): Promise<string | undefined> {
    return foreignListener(this.#context.name, port);
  }

  setUp(): Promise<void> {
    return this.#units.create();
  }

  async install(settings: Settings, step: InstallStep): Promise<void> {
    // If the current release's directory was deleted, deselect the release so that systemd cannot
    // start it while it is half installed.
    if ((await this.#processes.current()) === settings.version) {
      await step.fetchFiles();
      await this.#processes.deselect();
    }
    if (await this.has(settings)) await this.delete(settings);
    try {
      await this.#build(settings, step);
    } catch (error) {
      await this.#freeDisk(settings).catch(reasonOf);
      throw error;
    }
  }

  async verify(release: Settings, { signal }: StepContext): Promise<string | undefined> {
    if (!(await this.has(release))) return this.#missing(release);
    return this.#jobs(release).verify(release.writable, signal);
  }

  /**
   * Reinstalls and rebuilds the release. If that fails, the damaged release is restored, since it
   * is better than no release at all.
   */
  async repair(settings: Settings, step: InstallStep, damage: string): Promise<void> {
    const { version } = settings;
    if ((await this.#processes.current()) === version) await this.#processes.stop();
    await this.#jobs(settings).replace(() => this.#build(settings, step));
    this.#context.log.warn(`${this.#context.name} ${version}: rebuilt, because ${damage}`);
  }

  async migrate(command: string, settings: Settings, { signal }: StepContext): Promise<void> {
    await this.#run(command, settings, {
      name: "'migrate'",
      label: 'migrate',
      slot: buildSlot,
      signal,
      isUninterruptible: true,
    });
    // The migration may have written to the release, as Rails does, so seal it again. A failure
    // here must not fail the migration.
    await this.#jobs(settings)
      .seal(signal)
      .catch((error) => this.#context.log.warn(`${this.#context.name}: ${reasonOf(error)}`));
  }

  touch(release: Release, modifiedMs: number, signal: AbortSignal): Promise<void> {
    return this.#jobs(release).touch(modifiedMs, signal);
  }

  async select(settings: Settings, { signal }: StepContext): Promise<void> {
    const { version } = settings;
    const commands = Object.entries(settings.run ?? {});
    if (commands.length === 0)
      throw new TserfError('MISCONFIGURED', `the settings of ${version} have no command`);
    if (!(await this.has(settings))) throw new StepError(this.#missing(settings));
    // The node's entry may have gained directories since the release was installed.
    const jobs = this.#jobs(settings);
    if (await jobs.link(settings, signal)) await jobs.seal(signal);
    const scripts = new Map(commands.map(([name, run]) => [name, this.#script(run, settings)]));
    await this.#processes.select(version, scripts, settings.stop_timeout);
  }

  deselect(): Promise<void> {
    return this.#processes.deselect();
  }

  async start({ run = {} }: Settings, { enter }: StepContext): Promise<void> {
    enter('starting');
    await this.#processes.start(Object.keys(run));
    this.#startedAtMs = performance.now();
  }

  /** The process must be running, and must pass the configured check, if any. */
  health(health: Check | undefined, running: RunningSettings): ResourceHealth | undefined {
    const service = healthOf({ ...this.#context.options, health: health ?? processCheck });
    if (service === undefined) return undefined;
    const mainProcess = async () => mainProcessOf(Object.keys((await running())?.run ?? {}));
    return {
      ...service,
      check: async (signal) => {
        await this.#checkPort((await running())?.port);
        await this.#checkProcess(await mainProcess(), 'the app');
        if (health === undefined) return {};
        if (health.command === undefined) return service.check(signal);
        const settings = await running();
        if (settings === undefined) throw new StepError('the app has no release');
        const job = { name: 'the health command', timeoutMs: health.timeout, signal };
        await this.#run(health.command, settings, { ...job, slot: checkSlot });
        return {};
      },
      output: async (signal) => this.#failureOutput(await mainProcess(), signal).catch(reasonOf),
    };
  }

  processHealth(name: string): ResourceHealth {
    const { options } = this.#context;
    return {
      timeoutMs: options.health_timeout,
      healthyForMs: options.healthy_for,
      watch: processCheck,
      check: async () => {
        await this.#checkProcess(name, `the process ${name}`);
        return {};
      },
      output: (signal) => this.#failureOutput(name, signal).catch(reasonOf),
    };
  }

  async runJob({ name, dueMs, signal }: JobRun, job: Job, settings: Settings): Promise<void> {
    try {
      await this.#units.run(this.#script(job.run, settings), {
        name: `the job ${name}`,
        slot: { kind: 'job', name },
        version: settings.version,
        timeoutMs: job.timeout,
        dueMs,
        signal,
        isUninterruptible: true,
      });
    } catch (error) {
      // If a shutdown has stopped the job, it is about to stop the agent too, and the run stays due.
      if (!(error instanceof ShellCommandError) || error.wasKilled) await pause(shutdownMs, signal);
      throw error instanceof ShellCommandError ? new StepError(error.reason) : error;
    }
  }

  runConsole(io: AppConsole, settings: Settings): Promise<number> {
    const scriptFor = (command: string) => this.#script(command, settings);
    return runConsoleUnit(this.#units, { version: settings.version, scriptFor }, io);
  }

  logs(options: LogOptions): AsyncIterable<LogLine> {
    return readJournal(this.#context.name, options);
  }

  async delete(release: Release): Promise<void> {
    const [user] = await this.#units.usersOf(release.version);
    if (user !== undefined) {
      const who = user.kind === 'job' ? `the job ${user.name}` : 'a command';
      throw new StepError(`${who} is still running in the release ${release.version}`);
    }
    await this.#jobs(release).delete();
  }

  async remove(releases: readonly Release[], { deletesData }: RemoveOptions): Promise<Removal> {
    if (!(await this.#units.exists())) return {};
    if (deletesData) {
      await this.#units.destroy();
      return {};
    }
    await this.#processes.deselect();
    // A build or a migration that has outlived its agent may no longer have a script.
    for (const slot of [buildSlot, ...(await this.#units.slots(['job', 'task']))])
      await this.#units.cancel(slot);
    for (const release of releases) await this.delete(release);
    return { keptData: this.#units.sharedDir };
  }

  async #build(settings: Settings, step: InstallStep): Promise<void> {
    const { build, assets } = this.#context.optionsOf(settings);
    const { enter, signal } = step;
    const jobs = this.#jobs(settings);
    await jobs.unpack(settings.shared, step);
    if (build !== undefined) {
      enter("running 'build'");
      const env = { HOME: this.#units.cacheDir, ...settings.env };
      await this.#run(
        build,
        { ...settings, env },
        { name: "'build'", label: 'build', slot: buildSlot, signal },
      );
    }
    enter('syncing');
    const current = await this.#processes.current();
    if (current !== undefined && current !== settings.version)
      await jobs.addAssets(current, assets, signal);
    if (settings.writable.length > 0) await jobs.link(settings, signal);
    await jobs.seal(signal);
  }

  /** Deletes a failed release if the disk is nearly full. Otherwise it is kept for inspection. */
  async #freeDisk(release: Release): Promise<void> {
    if (await this.#units.isDiskNearlyFull()) await this.delete(release);
  }

  async #run(
    command: string,
    settings: Settings,
    job: Omit<ScriptOptions, 'version'>,
  ): Promise<void> {
    const { masking, optionsOf } = this.#context;
    const timeoutMs = job.timeoutMs ?? optionsOf(settings).command_timeout;
    await masking.masked(
      this.#units.run(this.#script(command, settings), {
        ...job,
        version: settings.version,
        timeoutMs,
      }),
    );
  }

  #jobs(release: Release): ReleaseJobs {
    return new ReleaseJobs(
      this.#units,
      release.version,
      this.#context.optionsOf(release).command_timeout,
    );
  }

  #script(command: string, settings: Settings): string {
    const environment = environmentOf(this.#context.name, settings);
    return commandScript(command, this.#dirOf(settings.version), environment);
  }

  /** Whatever else listens on the port would answer the health check, and get the app's visitors. */
  async #checkPort(port: number | undefined): Promise<void> {
    const holder = port === undefined ? undefined : await this.portHolder(port);
    if (holder !== undefined) throw new StepError(`port ${port} is taken by ${holder}`);
  }

  async #checkProcess(name: string, subject: string): Promise<void> {
    const uptimeMs = await this.#processes.uptimeMs(name);
    if (uptimeMs !== undefined && uptimeMs >= startedMs) return;
    const isFirstStart = performance.now() - this.#startedAtMs - (uptimeMs ?? 0) < startedMs;
    throw new StepError(`${subject} ${isFirstStart ? 'is starting' : 'has exited'}`);
  }

  async #failureOutput(process: string, signal: AbortSignal): Promise<string> {
    const entries: JournalEntry[] = [];
    const journal = readJournal(this.#context.name, {
      process,
      lines: 500,
      follows: false,
      signal,
    });
    for await (const entry of this.#context.masking.lines(journal))
      entries.push({ ...entry, text: entry.text.slice(0, shownLineLimit) });
    return lastLines(failureOutput(entries).join('\n'));
  }

  #dirOf(version: string): string {
    return join(this.#units.releasesDir, version);
  }

  #missing({ version }: Release): string {
    return `${this.#dirOf(version)} is missing`;
  }
}
