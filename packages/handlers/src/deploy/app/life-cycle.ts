import { isDeepStrictEqual } from 'node:util';
import { reasonOf, shortList } from '@tserf/agent/experimental';
import {
  type AcceptedSpec,
  type Content,
  manifestOf,
  type Preview,
  type Resource,
  type ResourceHealth,
  type Restoration,
  type StepContext,
  StepError,
  type Version,
  type VersionSpec,
} from '@tserf/rollout';
import type {
  AppContext,
  LogLine,
  LogOptions,
  Preparation,
  Removal,
  RemoveOptions,
} from './app.js';
import { type AppParts, AppState } from './app-state.js';
import type { AppConsole } from './console.js';
import { definitionDiff, processProblem } from './definition.js';
import { FileCare } from './file-care.js';
import { lostSecrets } from './lost-secrets.js';
import { definitionFile, versionProblem } from './names.js';
import type { AppOptions, Layer } from './options.js';
import { AppOverlap } from './overlap.js';
import { assertPortIsFree } from './port-conflicts.js';
import type { ProcessUsage } from './process-usage.js';
import { companionsOf, mainServiceOf, separatedData } from './processes.js';
import type { Privacy } from './readers.js';
import {
  definedOptionsOf,
  isSameRelease,
  isSameVersion,
  knownContentSchema,
  type Location,
  locationOf,
  type Release,
} from './release.js';
import type { ReleaseList } from './release-list.js';
import {
  contentProblem,
  expiredReleases,
  ignoredDefinition,
  preparationFor,
  reuseProblem,
  runtimeProblem,
} from './release-rules.js';
import { ReleaseSteps } from './release-steps.js';
import type { InstallStep, JobRun } from './runtime.js';
import type { AppSettings, Settings } from './settings.js';
import { siteHealth } from './site-health.js';

/**
 * The life cycle of an app on this node. The configured options decide how the next release is
 * installed and started. Everything that concerns an existing release goes by what was recorded for
 * it, because the options may have changed since.
 */
export class App implements Resource {
  /** Where new releases are installed. */
  readonly #location: Location;
  readonly #runtimeAt: AppParts['runtimeAt'];
  readonly #context: AppContext;
  readonly #entry: Layer;
  readonly #list: ReleaseList;
  readonly #settings: AppSettings;
  readonly #state: AppState;
  readonly #overlap: AppOverlap;
  readonly #files: FileCare;
  readonly #releases: ReleaseSteps;
  /** Set if `activate` has failed before it selected the release, as in the `before` hook. */
  #isUnswitched = false;

  constructor(context: AppContext, entry: Layer, parts: AppParts) {
    this.#location = locationOf(entry);
    this.#runtimeAt = parts.runtimeAt;
    this.#context = context;
    this.#entry = entry;
    this.#list = parts.list;
    this.#settings = parts.settings;
    this.#state = new AppState(entry, parts);
    this.#files = new FileCare(context, parts, this.#state);
    this.#releases = new ReleaseSteps(context, parts, this.#state, this.#files);
    this.#overlap = new AppOverlap(context, {
      state: this.#state,
      settings: parts.settings,
      needsRepair: ({ id, version }) =>
        this.#prepared?.id === id &&
        this.#prepared.damage !== undefined &&
        version === parts.settings.active?.version,
      beforeStart: (settings, step) => this.#beforeStart(settings, step),
      beforeReturn: (settings, step) => this.#releases.touch(settings, Date.now(), step),
      afterSpare: (active, spare, signal) => this.#files.restoreReaders(active, spare, signal),
      markFailed: (settings) => this.#releases.markFailed(settings),
    });
  }

  get knownContent() {
    return knownContentSchema;
  }

  async refuses(spec: AcceptedSpec): Promise<string | undefined> {
    this.#settings.assertReadable();
    const problem =
      runtimeProblem(this.#context.name, this.#state.activeLocation, this.#location) ??
      contentProblem(this.#context.name, spec, this.#location) ??
      versionProblem(spec.version) ??
      (await this.#context.secrets.missing()) ??
      (await this.lostSecrets());
    if (problem !== undefined) return problem;
    const release = await this.#state.releaseFor(spec);
    const runtime = this.#runtimeAt(release.location);
    // Returning to a good release doesn't change the list, so other entries may be unreadable.
    if (this.#state.isGood(release)) return runtime.refuses?.(release, true);
    const all = this.#list.including(await runtime.discover?.());
    // A tag may be deployed with several images.
    if (manifestOf(spec) === undefined) return undefined;
    const current = await runtime.current();
    const isKnown = all.some((each) => isSameRelease(each, release));
    return reuseProblem(spec, all, current?.version) ?? runtime.refuses?.(release, isKnown);
  }

  async prepare(spec: AcceptedSpec, context: StepContext): Promise<void> {
    this.#settings.assertReadable();
    const step = { ...context, spec };
    // A build or a migration can't be undone, so it must not run with uncommitted secrets.
    if (await this.#state.isNew(spec)) await this.#context.secrets.awaitCommit(step);
    const settings = await this.#state.desired(spec, step);
    const runtime = this.#runtimeAt(settings.location);
    await assertPortIsFree(this.#context, settings, runtime);
    if (!this.#state.isGood(settings)) await this.#list.recover(await runtime.discover?.());
    const known = this.#list.find(settings);
    if (this.#prepared?.id === spec.id && (await runtime.has(settings))) return;
    this.#context.preparations.delete(this.#context.name);
    // From here on, the app leaves traces that `lostSecrets` must not mistake for older ones.
    await this.#context.secrets.recordNone();
    await runtime.setUp?.(settings, step, known !== undefined);
    const { install, build } = this.#settings.optionsOf(settings);
    const preparation = preparationFor(spec, {
      known,
      exists: await runtime.has(settings),
      isCurrent: await this.#state.isCurrent(settings),
      hasBuild: (install ?? build) !== undefined,
    });
    let damage: string | undefined;
    if (preparation === 'install') await this.#releases.install(settings, step);
    else damage = await this.#releases.damageOf(settings, step);
    if (preparation === 'repair' && damage !== undefined)
      await runtime.repair?.(settings, step, damage);
    // The running release changes only in a step that can be undone.
    if (!(await this.#state.isCurrent(settings))) await this.#files.protect(settings, step);
    await this.#files.announce(settings, step);
    this.#context.preparations.set(this.#context.name, { id: spec.id, entry: this.#entry, damage });
  }

  hasMigration(content: Content): boolean {
    const defined = this.#location.runtime === 'systemd' ? definedOptionsOf({ content }) : [];
    return this.#entry.migrate !== undefined || defined?.includes('migrate') === true;
  }

  async migrate(spec: AcceptedSpec, step: StepContext): Promise<void> {
    const settings = await this.#state.desired(spec, step);
    const { migrate } = this.#settings.optionsOf(settings);
    if (migrate === undefined) throw new StepError('the app no longer has a migration configured');
    await this.#releases.runIn(
      settings,
      this.#runtimeAt(settings.location).migrate(migrate, settings, step),
    );
  }

  async activate(spec: AcceptedSpec, context: StepContext): Promise<void> {
    const prepared = this.#prepared;
    this.#context.preparations.delete(this.#context.name);
    this.#isUnswitched = false;
    const step = { ...context, spec };
    const settings = await this.#state.desired(spec, step);
    const runtime = this.#runtimeAt(settings.location);
    const current = await runtime.current();
    if (current?.is(settings)) {
      const damage =
        prepared?.id === spec.id ? prepared.damage : await this.#releases.damageOf(settings, step);
      if (damage !== undefined) await runtime.repair?.(settings, step, damage);
    }
    await this.#settings.activate(settings, current);
    await this.#beforeStart(settings, step).catch((error) => {
      // A repair may have changed the running release.
      this.#isUnswitched = !current?.is(settings);
      throw error;
    });
    await runtime.select(settings, step);
  }

  async restore(spec: AcceptedSpec | undefined, step: StepContext): Promise<Restoration> {
    await this.#rollBack(spec, step);
    const isUnswitched = this.#isUnswitched;
    this.#isUnswitched = false;
    // The hook may have stopped the app before it failed.
    if (!isUnswitched || !(await this.#passesCheck(step))) return;
    if (this.#settings.unconfirmedSecrets.length === 0) return 'unchanged';
  }

  async start(spec: AcceptedSpec | undefined, step: StepContext): Promise<void> {
    const settings = await (spec === undefined
      ? this.#state.runningSettings()
      : this.#state.settingsOf(spec));
    if (settings !== undefined) await this.#runtimeAt(settings.location).start(settings, step);
  }

  async startCompanions(spec: AcceptedSpec, step: StepContext): Promise<void> {
    await this.#state.runtime.startCompanions?.(await this.#state.settingsOf(spec), step);
  }

  get stop(): Resource['stop'] {
    const { runtime } = this.#state;
    if (runtime.stop === undefined) return undefined;
    return async (signal) => {
      await runtime.stop?.(signal);
      await this.#overlap.stopSpare(signal);
    };
  }

  async describeUndo(spec: AcceptedSpec | undefined): Promise<string | undefined> {
    if (spec !== undefined) {
      const names = this.#settings.unconfirmedSecrets;
      return names.length === 0 ? undefined : `with the committed change of ${shortList(names, 5)}`;
    }
    const current = await this.#state.runtime.current();
    if (current !== undefined) return `the app is back on ${current.name}`;
    const mayRun = this.#location.runtime === 'hooks' && this.#settings.options.after !== undefined;
    return `the node has no release now${mayRun ? ", but whatever 'after' started was not stopped" : ''}`;
  }

  async confirm(spec: AcceptedSpec): Promise<void> {
    this.#settings.assertReadable();
    const { active } = this.#settings;
    // Someone may have selected another release by hand.
    if (!active || !isSameVersion(spec, active) || !(await this.#state.isCurrent(active))) return;
    await this.#settings.confirm();
    await this.#list.put(active, 'good');
  }

  /** Deletes the oldest releases that no spec needs. */
  async prune(specs: readonly VersionSpec[]): Promise<void> {
    this.#settings.assertReadable();
    await this.#releases.delete(
      expiredReleases(this.#list.all, specs, this.#settings.options.keep),
    );
    await this.#files.settle();
    await this.#state.runtime.prune?.();
  }

  /** A version that has been healthy on this node keeps its content, even if its tag has moved. */
  async find(version: string): Promise<Version['content'] | undefined> {
    const good = this.#list.good.filter(
      (each) =>
        each.version === version && !contentProblem(this.#context.name, each, this.#location),
    );
    if (good.length === 0) this.#list.assertReadable();
    // With -checksum, one version may have been deployed with several images.
    const { active } = this.#settings;
    return (good.find((each) => active && isSameRelease(each, active)) ?? good.at(-1))?.content;
  }

  /** Resolves a version's tag to a digest. Undefined unless the app has an `image`. */
  get lookUp(): ((version: string, signal: AbortSignal) => Promise<string>) | undefined {
    const location = this.#location;
    const runtime = this.#runtimeAt(location);
    const lookUp = runtime.lookUp?.bind(runtime);
    if (lookUp === undefined) return undefined;
    return async (version, signal) => {
      this.#list.assertReadable();
      return lookUp({ version, location }, signal);
    };
  }

  /** All releases on this node, including those that have never been healthy. */
  releases(): readonly Release[] {
    return this.#list.all;
  }

  /** Stops the app and its jobs permanently, but keeps its releases and data. Idempotent. */
  retire(signal: AbortSignal): Promise<Removal> {
    return this.#state.runtime.remove([], { deletesData: false, signal });
  }

  /** Stops the app permanently and deletes its releases. Idempotent. */
  async remove(options: RemoveOptions): Promise<Removal> {
    this.#settings.assertReadable();
    const active = this.#state.runtime;
    const all = this.#list.including(await active.discover?.());
    const removals: Removal[] = [];
    for (const runtime of new Set([active, ...all.map((each) => this.#runtimeAt(each.location))])) {
      const releases = all.filter(({ location }) => this.#runtimeAt(location) === runtime);
      // A directory that the app has left may hold another app's data by now.
      const deletesData = options.deletesData && runtime === active;
      removals.push(await runtime.remove(releases, { ...options, deletesData }));
    }
    await this.#list.clear();
    await this.#settings.clear();
    return {
      keptData: removals.flatMap(({ keptData }) => keptData ?? []).join(' and ') || undefined,
      mayStillRun: removals[0]?.mayStillRun,
    };
  }

  get health(): ResourceHealth | undefined {
    const { masking, inEffect, active } = this.#settings;
    const health = siteHealth(this.#context, { ...inEffect, port: this.port }, (check) =>
      this.#state.runtime.health(check, () => this.#state.checkedSettings()),
    );
    if (health === undefined) return undefined;
    return {
      ...health,
      check: async (signal) => {
        const result = await masking.masked(health.check(signal));
        // A full or slow disk must not fail the check. The next one tries again.
        this.#settings.confirmCheck(active, inEffect.health).catch((error) => {
          this.#context.log.debug(
            `${this.#context.name}: cannot record a check: ${reasonOf(error)}`,
          );
        });
        return result;
      },
      output: async (signal) => (await masking.masker())(await health.output(signal)),
    };
  }

  get service(): string {
    return mainServiceOf(this.#context.name, this.#settings.active ?? this.#entry);
  }

  get companions(): Resource['companions'] {
    return companionsOf(this.#context.name, this.#settings.active ?? {}, this.#state.runtime);
  }

  get port(): number | undefined {
    if (this.service !== this.#context.name) return undefined;
    return (this.#settings.active ?? this.#entry).port;
  }

  get overlap(): Resource['overlap'] {
    const hasVisitors = this.service === this.#context.name;
    return hasVisitors && this.#state.runtime.startSpare ? this.#overlap : undefined;
  }

  /** The jobs of the release that this node runs. */
  get jobs(): AppOptions['jobs'] {
    const isSupervised = this.#settings.active?.location.runtime === 'systemd';
    return isSupervised ? this.#settings.options.jobs : {};
  }

  /** Runs one of `jobs` with the settings that the app was started with. See `Runtime.runJob`. */
  async runJob(run: JobRun): Promise<void> {
    const { active } = this.#settings;
    const job = this.jobs[run.name];
    if (active === undefined || job === undefined || this.#state.runtime.runJob === undefined)
      throw new StepError(`this node cannot run the job ${run.name}`);
    await this.#state.runtime.runJob(run, job, active);
  }

  /**
   * Runs a command with the settings that the app was started with, and resolves to its exit status.
   * New secrets don't restart a stopped app, so its commands get them directly.
   */
  async runConsole(io: AppConsole): Promise<number> {
    const { name } = this.#context;
    this.#settings.assertReadable();
    const runtime = this.#state.runtime;
    if (runtime.runConsole === undefined)
      throw new StepError(
        `${name} has the option 'dir', so it has no sandbox to run a command in (use ssh or "tserf exec")`,
      );
    const { active } = this.#settings;
    if (active === undefined || !(await runtime.has(active)))
      throw new StepError(
        `${name} has no release on this node (see "tserf deploy status ${name}")`,
      );
    const isRunning = (await this.isEmpty()) === false;
    return runtime.runConsole(
      io,
      isRunning ? active : await this.#settings.withCommittedSecrets(active),
    );
  }

  get drainMs(): number | undefined {
    // A node that runs only workers has no requests to wait for.
    if (this.service !== this.#context.name) return this.#entry.drain;
    return this.#settings.options.drain ?? this.#state.runtime.defaultDrainMs;
  }

  isEmpty(): Promise<boolean | undefined> {
    return this.#state.runtime.isEmpty();
  }

  isStale(): Promise<boolean> {
    return this.#settings.lacksDueSecrets();
  }

  async difference(spec: AcceptedSpec): Promise<string | undefined> {
    this.#settings.assertReadable();
    return (
      (await this.#state.runtime.difference({ ...spec, location: this.#state.activeLocation })) ??
      runtimeProblem(this.#context.name, this.#state.activeLocation, this.#location) ??
      this.#list.problem ??
      this.#settings.pendingChange()
    );
  }

  async verify(spec: AcceptedSpec, step: StepContext): Promise<string | undefined> {
    return this.#state.runtime.verify?.(await this.#state.settingsOf(spec), step);
  }

  async warning(): Promise<string | undefined> {
    const { active } = this.#settings;
    const warnings = await Promise.all([
      this.lostSecrets(),
      this.#state.runtime.warning?.(),
      this.undecidedReaders(),
      this.#files.leftFiles(),
      this.overridden(),
      active && ignoredDefinition(active),
      active && separatedData(active),
    ]);
    return warnings.filter((each) => each !== undefined).join('; ') || undefined;
  }

  /** Describes secrets that the app has had, or may have had, and that the cluster doesn't know. */
  async lostSecrets(): Promise<string | undefined> {
    return lostSecrets(this.#context, this.#state.runtime, this.#settings.active);
  }

  get privacy(): Privacy | undefined {
    return this.#settings.active?.privacy;
  }

  undecidedReaders(): string | undefined {
    return this.#files.undecidedReaders();
  }

  /** Describes the variables and secrets that have no effect. */
  overridden(): Promise<string | undefined> {
    return this.#settings.overridden();
  }

  async preview(spec: AcceptedSpec, step: StepContext): Promise<Preview> {
    const settings = await this.#state.desired(spec, step);
    await assertPortIsFree(this.#context, settings, this.#runtimeAt(settings.location));
    const running = await ((await this.isEmpty())
      ? this.#state.stoppedSettings()
      : this.#state.runningSettings());
    const preview = await this.#runtimeAt(settings.location).preview?.(settings, running, step);
    const secretNames = Object.keys(settings.secrets);
    const diff = definitionDiff(running?.definition, settings.definition, this.#entry, secretNames);
    const changes = (preview?.changes ?? []).map((change) =>
      change.path === definitionFile
        ? { note: ignoredDefinition(settings), ...change, diff }
        : change,
    );
    return { ...preview, changes };
  }

  /** Reports on the app's processes. Empty if it is stopped, or tserf doesn't run it. */
  async usage(signal: AbortSignal): Promise<ProcessUsage[]> {
    const { active } = this.#settings;
    if (active === undefined || (await this.isEmpty())) return [];
    return (await this.#state.runtime.usage?.(active, signal)) ?? [];
  }

  /** Yields the app's output on this node, oldest first, with secrets masked. */
  async *logs(options: LogOptions): AsyncGenerator<LogLine> {
    // Without its settings, the secrets that the app was started with could not be masked.
    this.#settings.assertReadable();
    if (options.process !== undefined) {
      const definitions = this.#list.all.map(({ definition }) => definition);
      const problem = processProblem(options.process, this.#entry, definitions);
      if (problem !== undefined) throw new StepError(problem);
    }
    yield* this.#settings.masking.lines(
      this.#state.runtime.logs(options, () => this.#state.runningSettings()),
    );
  }

  /** A release is built again if a reload has changed the app's own entry. */
  get #prepared(): Preparation | undefined {
    const prepared = this.#context.preparations.get(this.#context.name);
    return isDeepStrictEqual(prepared?.entry, this.#entry) ? prepared : undefined;
  }

  async #beforeStart(settings: Settings, step: InstallStep): Promise<void> {
    this.#context.preparations.delete(this.#context.name);
    await this.#files.protect(settings, step);
    const state = this.#list.find(settings)?.state;
    if (state === 'prepared' || !(await this.#state.isCurrent(settings)))
      await this.#releases.runIn(
        settings,
        this.#runtimeAt(settings.location).beforeSwitch?.(settings, step),
      );
    if (state !== 'good') await this.#list.put(settings, 'tried');
    if (state !== 'prepared')
      await this.#releases.touch(settings, step.isReconciling ? Date.now() : step.spec.atMs, step);
  }

  /** False if the app has no health check. */
  async #passesCheck({ signal }: StepContext): Promise<boolean> {
    try {
      const { health } = this;
      await health?.check(signal);
      return health !== undefined;
    } catch {
      return false;
    }
  }

  /**
   * Returns to a release, with the settings that it was last healthy with. It continues if it
   * cannot update the records, because the failed release may have filled the disk.
   */
  async #rollBack(spec: AcceptedSpec | undefined, step: StepContext): Promise<void> {
    const failed = this.#settings.active;
    const settings = spec && (await this.#state.lastHealthy(spec, step));
    const runtime = settings && this.#runtimeAt(settings.location);
    const { name, log } = this.#context;
    const warn = (error: unknown) =>
      log.warn(`${name}: cannot record the rollback: ${reasonOf(error)}`);
    if (failed !== undefined) {
      const isRestart = settings !== undefined && isSameRelease(failed, settings);
      const isSelected = await this.#state.isCurrent(failed);
      if (isSelected && !isRestart) await this.#releases.markFailed(failed);
      if (isSelected && this.#state.runtime !== runtime)
        await this.#state.runtime.deselect(step.signal, failed.replaced);
    }
    if (settings === undefined) return this.#settings.clear().catch(warn);
    await this.#settings.restore(settings);
    if (failed !== undefined) await this.#files.restoreReaders(settings, failed, step.signal);
    await this.#releases.touch(settings, Date.now(), step);
    await runtime?.select(settings, step);
  }
}
