import { join } from 'node:path';
import { type Check, pause, reasonOf, shortList } from '@tserf/agent/experimental';
import { ShellCommandError, TserfError } from '@tserf/agent/plugin';
import {
  manifestOf,
  type Preview,
  type ResourceHealth,
  type StepContext,
  StepError,
} from '@tserf/rollout';
import type { LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import type { AppConsole } from '../app/console.js';
import { changesSince } from '../app/file-release.js';
import { mainProcessOf, versionProblem, webProcess } from '../app/names.js';
import { defaultDrainMs, type Job } from '../app/options.js';
import type { ProcessUsage } from '../app/process-usage.js';
import type { Current, Release } from '../app/release.js';
import type { ReleaseList } from '../app/release-list.js';
import { buildRemedy, linkedBuildRemedy } from '../app/remedies.js';
import type {
  InstallStep,
  JobRun,
  ReleaseFiles,
  RunningSettings,
  Runtime,
  RuntimeContext,
} from '../app/runtime.js';
import { environmentOf, type Settings } from '../app/settings.js';
import { runConsoleUnit } from './console.js';
import { type BuildPurpose, Dependencies } from './dependencies.js';
import { foreignListener } from './foreign-listener.js';
import { readJournal } from './journal.js';
import { ProcessHealth, withListener } from './process-health.js';
import { AppProcesses, instanceOf } from './processes.js';
import { ReleaseJobs } from './release-jobs.js';
import { listSetAside, pruneSetAside } from './set-aside.js';
import { usageIn } from './unit-usage.js';
import { AppUnits, buildSlot, commandScript, type ScriptOptions, type Slot } from './units.js';

/** Exceeds the time that `tserf.service` has to stop. */
const shutdownMs = 20_000;

const checkSlot: Slot = { kind: 'task', name: 'check' };

/** Runs an app and all its commands under systemd, as the app's own user. */
export class SystemdRuntime implements Runtime {
  readonly defaultDrainMs = defaultDrainMs;
  readonly #context: RuntimeContext;
  readonly #units: AppUnits;
  readonly #processes: AppProcesses;
  readonly #health: ProcessHealth;
  readonly #dependencies: Dependencies;
  readonly #list: Pick<ReleaseList, 'good'>;

  constructor(context: RuntimeContext, list: Pick<ReleaseList, 'good'>) {
    this.#context = context;
    this.#list = list;
    this.#units = new AppUnits(context.name);
    this.#processes = new AppProcesses(this.#units);
    this.#health = new ProcessHealth(context, this.#processes);
    this.#dependencies = new Dependencies(context, this.#units, async () => {
      const current = await this.#processes.current();
      return list.good.find(
        ({ version, location }) => version === current && location.runtime === 'systemd',
      )?.version;
    });
  }

  readonly files: ReleaseFiles = {
    setReaders: async (release, readers, signal) => {
      await this.#jobs(release).setReaders(readers, signal);
      await this.#dependencies.setReaders(release.version, readers, signal);
    },
    written: async (release, discard, signal) => {
      const mayHaveFiles =
        (await this.has(release)) && (await this.#units.hasWritable(release.version));
      if (!mayHaveFiles || this.#context.optionsOf(release).writable.length === 0)
        return { count: 0, bytes: 0, paths: [] };
      return this.#jobs(release, discard).written(signal);
    },
    writtenDirOf: ({ version }) => join(this.#units.writableDir, version),
    setAside: () => listSetAside(this.#units),
  };

  async current(): Promise<Current | undefined> {
    const version = await this.#processes.current();
    if (version === undefined) return undefined;
    return { name: version, version, is: (release) => release.version === version };
  }

  async isEmpty(): Promise<boolean> {
    const current = await this.#processes.current();
    if (current === undefined || !(await this.#units.hasRelease(current))) return true;
    // Files that were restored from another machine are not enough to run the app.
    return !((await this.#units.isOwnedByUser()) && (await this.#units.hasUnit()));
  }

  async hasOnlyData(): Promise<boolean> {
    // Secrets are noted before a release is selected, and in the same directory.
    return (await this.#units.exists()) && (await this.#processes.current()) === undefined;
  }

  hadSecrets(): Promise<boolean> {
    return this.#units.hadSecrets();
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
    for (const name of await this.#processes.running()) {
      // The app can replace the link, so its target is never shown.
      const started = await this.#processes.startedVersion(name);
      if (started !== undefined && started !== current && !this.#isSpare(name))
        return `its process ${name} runs another release`;
      if (started !== undefined && !(await this.#units.startsAtBoot(name)))
        return `its process ${name} would not start at boot`;
    }
    return (await this.has(release))
      ? this.#dependencies.loss(release.version)
      : this.#missing(release);
  }

  async usage(settings: Settings, signal: AbortSignal): Promise<ProcessUsage[]> {
    const names = Object.keys(settings.run ?? {});
    const instances = names.map((name) => instanceOf(name, settings));
    return usageIn(await this.#units.request('show', instances, signal), names);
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
    if ((await this.has(settings)) || (await this.#units.hasWritable(settings.version)))
      await this.delete(settings);
    try {
      await this.#build(settings, step, 'install');
    } catch (error) {
      await this.#freeDisk(settings).catch((cause) => this.#warnOfCleanup(settings, cause));
      throw error;
    }
  }

  async verify(release: Settings, { signal }: StepContext): Promise<string | undefined> {
    if (!(await this.has(release))) return this.#missing(release);
    const own = await this.#jobs(release).verify(release.writable, signal);
    // This runs in any case, so that no new release gets damaged dependencies.
    const ofDependencies = await this.#dependencies.verify(release.version, signal);
    return own ?? ofDependencies;
  }

  /**
   * Reinstalls and rebuilds the release. If that fails, the damaged release is restored, since it
   * is better than no release at all.
   */
  async repair(settings: Settings, step: InstallStep, damage: string): Promise<void> {
    const { version } = settings;
    if ((await this.#processes.current()) === version) await this.#processes.stop();
    const results = await this.#dependencies.usedBy(version);
    await this.#jobs(settings).replace(() =>
      this.#build(settings, step, 'repair').catch(async (error) => {
        await this.#dependencies
          .detach(version, results)
          .catch((cause) => this.#warnOfCleanup(settings, cause));
        throw error;
      }),
    );
    this.#context.log.warn(`${this.#context.name} ${version}: rebuilt, because ${damage}`);
  }

  async migrate(command: string, settings: Settings, { signal }: StepContext): Promise<void> {
    if (this.#list.good.some(({ version }) => version === settings.version))
      await this.#jobs(settings).noteSwitch();
    await this.#run(command, settings, {
      name: "'migrate'",
      label: 'migrate',
      remedy: buildRemedy,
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
    await this.#link(settings, signal);
    await this.#select(commandsOf(settings), settings);
  }

  selectSpare(settings: Settings): Promise<void> {
    return this.#select(otherCommandsOf(settings), settings);
  }

  deselect(): Promise<void> {
    return this.#processes.deselect();
  }

  async start(settings: Settings, { enter, signal }: StepContext): Promise<void> {
    enter('starting');
    // Visitors must not wait for a worker to stop. Without `web`, a process may have been renamed.
    if (settings.run?.[webProcess] === undefined)
      await this.#processes.remove(await this.#unwanted(settings), signal);
    await this.#processes.start([mainInstanceOf(settings)], signal);
  }

  async startCompanions(settings: Settings, { enter, signal }: StepContext): Promise<void> {
    const unwanted = await this.#unwanted(settings);
    const others = [...otherCommandsOf(settings).keys()];
    try {
      if (unwanted.length > 0) enter(`stopping ${shortList(unwanted, 3)}`);
      await this.#processes.remove(unwanted, signal);
      if (others.length > 0) enter(`restarting ${shortList(others, 3)}`);
      await this.#processes.start(others, signal);
    } catch (error) {
      // A shutdown cancels the restart, and is about to stop the agent too. The release isn't at fault.
      await pause(shutdownMs, signal);
      throw error;
    }
  }

  async stop(): Promise<void> {
    if (!(await this.#units.hasUser())) return;
    const jobs = await this.#units.slots(['job']);
    await Promise.all([this.#processes.stop(), ...jobs.map((job) => this.#units.cancel(job))]);
  }

  async startSpare(settings: Settings, { enter, signal }: StepContext): Promise<void> {
    enter(`starting on port ${settings.port}`);
    const name = instanceOf(webProcess, settings);
    await this.#link(settings, signal);
    await this.#define(
      [...commandsOf(settings)].filter(([each]) => each === name),
      settings,
    );
    await this.#processes.start([name]);
  }

  spareHealth(settings: Settings): ResourceHealth | undefined {
    const health = this.health(settings.health, async () => settings);
    return health && withListener(health, settings);
  }

  stopSpare(settings: Settings, signal: AbortSignal): Promise<void> {
    return this.#processes.remove([instanceOf(webProcess, settings)], signal);
  }

  health(health: Check | undefined, running: RunningSettings): ResourceHealth | undefined {
    const job = {
      name: 'the health command',
      slot: checkSlot,
      ...(health && { timeoutMs: health.timeout }),
    };
    return this.#health.ofMain(health, running, (command, settings, signal) =>
      this.#run(command, settings, { ...job, signal }),
    );
  }

  processHealth(name: string): ResourceHealth {
    return this.#health.ofOther(name);
  }

  async runJob({ name, dueMs, signal }: JobRun, job: Job, settings: Settings): Promise<void> {
    try {
      await this.#units.run(this.#script(job.run, settings), {
        name: `the job ${name}`,
        slot: { kind: 'job', name },
        version: settings.version,
        timeoutMs: job.timeout,
        remedy: ({ hasTimedOut }) =>
          hasTimedOut ? "if it needs longer, raise its 'timeout'" : undefined,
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
    await this.#dependencies.detach(release.version);
  }

  async prune(): Promise<void> {
    await this.#dependencies.prune();
    await pruneSetAside(this.#units);
  }

  async remove(releases: readonly Release[], { deletesData }: RemoveOptions): Promise<Removal> {
    if (!(await this.#units.exists())) return {};
    if (!(await this.#units.isOwnedByUser())) await this.#units.request('add');
    if (deletesData) {
      await this.#units.destroy();
      return {};
    }
    await this.#processes.deselect();
    // A build or a migration that has outlived its agent may no longer have a script.
    for (const slot of [buildSlot, ...(await this.#units.slots(['job', 'task']))])
      await this.#units.cancel(slot);
    for (const release of releases) await this.delete(release);
    await this.prune();
    const { sharedDir, writableDir } = this.#units;
    const hasMore = (await listSetAside(this.#units)).length > 0;
    return { keptData: hasMore ? `${sharedDir} and ${writableDir}` : sharedDir };
  }

  async #select(commands: Map<string, string>, settings: Settings): Promise<void> {
    if (Object.keys(settings.secrets).length > 0) await this.#units.noteSecrets();
    await this.#define(commands, settings);
    await this.#processes.select(settings.version);
  }

  /** The processes that an earlier release has left. */
  async #unwanted(settings: Settings): Promise<string[]> {
    const wanted = commandsOf(settings);
    return (await this.#processes.names()).filter(
      (name) => !wanted.has(name) && !this.#isSpare(name),
    );
  }

  async #build(settings: Settings, step: InstallStep, purpose: BuildPurpose): Promise<void> {
    const { install, build, assets } = this.#context.optionsOf(settings);
    const { enter, signal } = step;
    const jobs = this.#jobs(settings);
    const current = await this.#processes.current();
    // This comes first, so that `install` finds none of the release's other files.
    const result = install && (await this.#dependencies.provide(install, settings, step, purpose));
    await jobs.unpack(settings, step);
    const ownDirs = [...settings.shared, ...settings.writable, ...assets];
    if (install && result) await jobs.addDependencies(result, install.inputs, ownDirs, signal);
    if (build !== undefined) {
      enter("running 'build'");
      const env = { HOME: this.#units.cacheDir, ...settings.env };
      const remedy = install ? linkedBuildRemedy : buildRemedy;
      await this.#run(
        build,
        { ...settings, env },
        { name: "'build'", label: 'build', remedy, slot: buildSlot, signal },
      );
    }
    enter('syncing');
    if (current !== undefined && current !== settings.version)
      await jobs.addAssets(current, assets, signal);
    if (settings.writable.length > 0) await jobs.link(settings, signal);
    await jobs.seal(signal);
    await this.#dependencies.detach(settings.version, result ? [result] : []);
  }

  /** The node's entry may have gained directories since the release was installed. */
  async #link(settings: Settings, signal: AbortSignal): Promise<void> {
    if (!(await this.has(settings))) throw new StepError(this.#missing(settings));
    const jobs = this.#jobs(settings);
    await jobs.noteSwitch();
    if (await jobs.link(settings, signal)) await jobs.seal(signal);
  }

  #define(commands: Iterable<[string, string]>, settings: Settings): Promise<void> {
    const scripts = new Map(
      [...commands].map(([name, run]) => [name, this.#script(run, settings)]),
    );
    return this.#processes.define(settings.version, scripts, settings.stop_timeout);
  }

  #isSpare(instance: string): boolean {
    const { spare } = this.#context;
    return spare !== undefined && instance === instanceOf(webProcess, spare);
  }

  /** Deletes a failed release if the disk is nearly full. Otherwise it is kept for inspection. */
  async #freeDisk(release: Release): Promise<void> {
    if (!(await this.#units.isDiskNearlyFull())) return;
    await this.delete(release);
    await this.prune();
  }

  /** The command reports why the build failed, so a second failure is only logged. */
  #warnOfCleanup({ version }: Release, error: unknown): void {
    const { log, name } = this.#context;
    log.warn(`${name} ${version}: cannot clean up after the failed build: ${reasonOf(error)}`);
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

  /** The running release has the latest word on what may be discarded. */
  #jobs(release: Release, discard = this.#context.options.discard): ReleaseJobs {
    const options = { ...this.#context.optionsOf(release), discard };
    return new ReleaseJobs(this.#units, release.version, options);
  }

  #script(command: string, settings: Settings): string {
    const environment = environmentOf(this.#context.name, settings);
    return commandScript(command, this.#dirOf(settings.version), environment);
  }

  #dirOf(version: string): string {
    return join(this.#units.releasesDir, version);
  }

  #missing({ version }: Release): string {
    return `${this.#dirOf(version)} is missing`;
  }
}

/** Returns the commands of a release's processes, by instance. */
function commandsOf(settings: Settings): Map<string, string> {
  const commands = Object.entries(settings.run ?? {});
  if (commands.length === 0)
    throw new TserfError('MISCONFIGURED', `the settings of ${settings.version} have no command`);
  return new Map(commands.map(([name, run]) => [instanceOf(name, settings), run]));
}

function mainInstanceOf(settings: Settings): string {
  return instanceOf(mainProcessOf(Object.keys(settings.run ?? {})), settings);
}

/** Returns the commands of all processes but the main one. */
function otherCommandsOf(settings: Settings): Map<string, string> {
  const commands = commandsOf(settings);
  commands.delete(mainInstanceOf(settings));
  return commands;
}
