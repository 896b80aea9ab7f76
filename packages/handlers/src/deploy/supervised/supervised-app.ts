import { join } from 'node:path';
import { checkSchema, reasonOf } from '@tserf/agent/plugin';
import {
  healthOf,
  manifestOf,
  type Preview,
  type ResourceHealth,
  type Spec,
  type StepContext,
  StepError,
  type Version,
} from '@tserf/rollout';
import type { App, AppContext, LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import { changesSince, isComplete, reuseProblem, specProblem } from '../app/file-release.js';
import { defaultDrainMs, type SupervisedOptions } from '../app/options.js';
import { ReleaseList } from '../app/release-list.js';
import { AppSettings, environmentOf, type Settings } from '../app/settings.js';
import { failureOutput, type JournalEntry, readJournal } from './journal.js';
import { ReleaseJobs } from './release-jobs.js';
import { AppUnits, commandScript, type JobOptions, startScript } from './units.js';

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

const shownLines = 20;

/** Maximum length of a displayed line, in characters. */
const shownLineLimit = 2_000;

/** An app that systemd runs as its own user. All its commands also run as that user. */
export class SupervisedApp implements App {
  readonly service: string;
  readonly #context: AppContext;
  readonly #options: SupervisedOptions;
  readonly #units: AppUnits;
  readonly #jobs: ReleaseJobs;
  readonly #list: ReleaseList;
  readonly #settings: AppSettings;
  /**
   * The spec that was most recently prepared and has not run since. `prepare` runs twice per spec,
   * and uses this to avoid repeating the work.
   */
  #prepared: { readonly id: string; readonly damage: string | undefined } | undefined;
  /** When this agent last started the app, on the monotonic clock. */
  #startedAtMs = Number.NEGATIVE_INFINITY;
  /** Set when the first release failed, so nothing is running. */
  #isGone = false;

  constructor(context: AppContext, options: SupervisedOptions) {
    this.service = context.name;
    this.#context = context;
    this.#options = options;
    this.#units = new AppUnits(context.name);
    this.#jobs = new ReleaseJobs(this.#units, options.command_timeout);
    this.#settings = new AppSettings(context, options);
    this.#list = new ReleaseList({
      path: join(this.#units.controlDir, 'releases.json'),
      keep: options.keep,
      keyOf: ({ version }) => version,
      remove: ({ version }) => this.#jobs.delete(version),
    });
  }

  async refuses(spec: Spec): Promise<string | undefined> {
    const known = await this.#list.find(spec.version);
    return (
      (await this.#settings.kindProblem()) ??
      specProblem(spec) ??
      (known && reuseProblem(spec, known, await this.#units.current())) ??
      this.#context.secrets.missing()
    );
  }

  async prepare(spec: Spec, step: StepContext): Promise<void> {
    const { id, version } = spec;
    const isInstalled = await this.#isInstalled(spec);
    if (isInstalled && this.#prepared?.id === id) return;
    await this.#units.create();
    await step.fetchFiles();
    const current = await this.#units.current();
    if (current === version && !(await this.isEmpty())) {
      // The release is in use, so only verify it here. `activate` repairs it once the node is
      // drained.
      step.enter('verifying');
      this.#prepared = { id, damage: await this.verify(spec, step) };
      return;
    }
    // Rebuild a release that has never been healthy, because `build` may have been fixed since.
    const isKept = isInstalled && (await this.#list.find(version))?.state === 'good';
    if (isKept) await this.#repair(spec, await this.verify(spec, step), step);
    else {
      // If the current release's directory was deleted, deselect the release so that systemd cannot
      // start it while it is half installed.
      if (current === version) await this.#units.deselect();
      await this.#list.add(spec, current, 'installing');
      await this.#install(spec, step).catch(async (error) => {
        await this.#freeDisk(version).catch(reasonOf);
        throw error;
      });
      await this.#list.mark(version, 'prepared');
    }
    this.#prepared = { id, damage: undefined };
  }

  get migrate(): App['migrate'] {
    const { migrate } = this.#options;
    if (migrate === undefined) return undefined;
    return async ({ version }, { signal }) => {
      const settings = await this.#settings.desired(version);
      await this.#run(migrate, settings, { name: "'migrate'", signal, isUninterruptible: true });
      // The migration may have written to the release, as Rails does, so seal it again. A failure
      // here must not fail the migration.
      await this.#jobs
        .seal(version, signal)
        .catch((error) => this.#context.log.warn(`${this.service}: ${reasonOf(error)}`));
    };
  }

  async activate(spec: Spec | undefined, step: StepContext): Promise<void> {
    const current = await this.#units.current();
    const prepared = this.#prepared;
    this.#prepared = undefined;
    if (step.isRollingBack && current !== spec?.version) await this.#list.markFailed(current);
    if (spec === undefined) {
      if (current !== undefined) await this.#units.deselect();
      return this.#settings.clear();
    }
    const { version } = spec;
    if (current === version && !step.isRollingBack) {
      const damage = prepared?.id === spec.id ? prepared.damage : await this.verify(spec, step);
      if (damage !== undefined) await this.#units.stop();
      await this.#repair(spec, damage, step);
    }
    if (!(await this.#units.hasRelease(version))) throw new StepError(this.#missing(version));
    const settings = await this.#settings.activate(version, step);
    await this.#jobs.link(version, settings.shared, step.signal);
    const { run = this.#options.run } = settings;
    const environment = environmentOf(this.service, settings);
    await this.#units.select(version, startScript(run, this.#dirOf(version), environment));
  }

  async start(spec: Spec | undefined, { enter }: StepContext): Promise<void> {
    this.#isGone = spec === undefined;
    if (spec === undefined) return;
    enter('starting');
    await this.#units.start();
    this.#startedAtMs = performance.now();
  }

  /** The process must be running, and must pass the configured check, if any. */
  get health(): ResourceHealth | undefined {
    const { health = processCheck } = this.#options;
    const service = healthOf({ ...this.#options, health });
    if (this.#isGone || service === undefined) return undefined;
    return {
      ...service,
      check: async (signal) => {
        await this.#checkProcess();
        if (health === processCheck) return {};
        if (health.command === undefined) return service.check(signal);
        const settings = await this.#settings.of((await this.#units.current()) ?? '');
        const job = { name: 'the health command', timeoutMs: health.timeout, signal };
        await this.#run(health.command, settings, { ...job, slot: 'check' });
        return {};
      },
      output: (signal) => this.#failureOutput(signal).catch(reasonOf),
    };
  }

  async isEmpty(): Promise<boolean> {
    const current = await this.#units.current();
    return current === undefined || !(await this.#units.hasRelease(current));
  }

  get drainMs(): number {
    return this.#options.drain ?? defaultDrainMs;
  }

  isStale(): Promise<boolean> {
    return this.#context.secrets.wasMissed();
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    await this.#settings.confirm();
    await this.#list.prune(await this.#units.current(), specs);
  }

  async find(version: string): Promise<Version['content']> {
    const release = await this.#list.find(version);
    const isHere = release?.state === 'good' && (await this.#isInstalled(release));
    return isHere ? release.content : undefined;
  }

  async releases(): Promise<readonly Version[]> {
    return (await this.#list.read()).releases;
  }

  async difference({ version }: Spec): Promise<string | undefined> {
    const current = await this.#units.current();
    if (current !== version) return `it is running ${current ?? 'no release'}`;
    if (!(await this.#units.hasRelease(version))) return this.#missing(version);
    return this.#settings.pendingChange();
  }

  async verify(spec: Spec, { signal }: StepContext): Promise<string | undefined> {
    if (!(await this.#isInstalled(spec))) return this.#missing(spec.version);
    return this.#jobs.verify(spec.version, signal);
  }

  async preview(_spec: Spec, step: StepContext): Promise<Preview> {
    const running = await this.#list.find(await this.#units.current());
    const files = await step.fetchFiles({ isListOnly: true });
    return { changes: await changesSince(files, manifestOf(running)) };
  }

  async *logs(options: LogOptions): AsyncGenerator<LogLine> {
    for await (const { atMs, text } of readJournal(this.service, options)) {
      // Refresh the masker for each line, because a secret may change while the log is being
      // followed.
      const mask = await this.#settings.masker();
      yield { atMs, text: mask(text) };
    }
  }

  async remove({ deletesData }: RemoveOptions): Promise<Removal> {
    await this.#settings.requireSameKind();
    const exists = await this.#units.exists();
    if (exists) await (deletesData ? this.#units.destroy() : this.#units.deselect());
    await this.#settings.clear();
    if (!exists || deletesData) return {};
    await this.#list.clear();
    return { keptData: this.#units.sharedDir };
  }

  async #install(spec: Spec, step: StepContext): Promise<void> {
    const { build, shared } = this.#options;
    const { enter, signal } = step;
    await this.#jobs.copy(spec, shared, step);
    if (build !== undefined) {
      enter("running 'build'");
      const settings = await this.#settings.desired(spec.version);
      await this.#run(build, settings, { name: "'build'", signal });
    }
    enter('syncing');
    await this.#jobs.seal(spec.version, signal);
  }

  /** Deletes a failed release if the disk is nearly full. Otherwise it is kept for inspection. */
  async #freeDisk(version: string): Promise<void> {
    if (await this.#units.isDiskNearlyFull()) await this.#jobs.delete(version);
  }

  /**
   * Reinstalls and rebuilds a damaged release. If that fails, the damaged release is restored,
   * since it is better than no release at all.
   */
  async #repair(spec: Spec, damage: string | undefined, step: StepContext): Promise<void> {
    if (damage === undefined) return;
    try {
      await this.#install(spec, step);
    } catch (error) {
      await this.#jobs.restore(spec.version);
      throw error;
    }
    // Add the release to the list if it is missing. The agent may have lost the list while the app
    // kept running.
    if ((await this.#list.find(spec.version)) === undefined) await this.#list.adopt(spec);
    this.#context.log.warn(`${this.service} ${spec.version}: rebuilt, because ${damage}`);
  }

  async #run(
    command: string,
    settings: Settings,
    job: Omit<JobOptions, 'timeoutMs'> & { readonly timeoutMs?: number },
  ): Promise<void> {
    const environment = environmentOf(this.service, settings);
    const script = commandScript(command, this.#dirOf(settings.version), environment);
    const timeoutMs = job.timeoutMs ?? this.#options.command_timeout;
    await this.#settings.masked(this.#units.run(script, { ...job, timeoutMs }));
  }

  async #checkProcess(): Promise<void> {
    const uptimeMs = await this.#units.uptimeMs();
    if (uptimeMs !== undefined && uptimeMs >= startedMs) return;
    const isFirstStart = performance.now() - this.#startedAtMs - (uptimeMs ?? 0) < startedMs;
    throw new StepError(isFirstStart ? 'the app is starting' : 'the app has exited');
  }

  async #failureOutput(signal: AbortSignal): Promise<string> {
    const mask = await this.#settings.masker();
    const entries: JournalEntry[] = [];
    for await (const entry of readJournal(this.service, { lines: 500, follows: false, signal }))
      entries.push({ ...entry, text: mask(entry.text).slice(0, shownLineLimit) });
    return failureOutput(entries).slice(-shownLines).join('\n');
  }

  async #isInstalled(desired: Version): Promise<boolean> {
    const known = await this.#list.find(desired.version);
    return isComplete(known, desired) && this.#units.hasRelease(desired.version);
  }

  #dirOf(version: string): string {
    return join(this.#units.releasesDir, version);
  }

  #missing(version: string): string {
    return `${this.#dirOf(version)} is missing`;
  }
}
