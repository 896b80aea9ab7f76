import { join, resolve } from 'node:path';
import { runCommand, syncTree } from '@tserf/agent/plugin';
import {
  type Files,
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
import type { HooksOptions } from '../app/options.js';
import { ReleaseList } from '../app/release-list.js';
import { AppSettings, environmentOf, type Settings } from '../app/settings.js';
import { linkSharedScript } from '../app/shared-dirs.js';
import { ReleaseDirs } from './release-dirs.js';
import {
  acceptDifferences,
  describeDrift,
  findDrift,
  type InstalledRelease,
} from './release-drift.js';
import { checkLinks, checkLinksWithShared } from './release-links.js';

type Hook = 'build' | 'migrate' | 'before' | 'after';

/**
 * An app in a directory, whose hooks run as the agent's user. `releases.json` lists its releases;
 * directories that are not in the list are never deleted.
 */
export class HooksApp implements App {
  readonly service: string;
  readonly #context: AppContext;
  readonly #options: HooksOptions;
  readonly #dirs: ReleaseDirs;
  readonly #list: ReleaseList;
  readonly #settings: AppSettings;
  /** The output of the last hook, which often explains why a service fails to become healthy. */
  #lastOutput = '';
  /**
   * The ID of the spec whose release was most recently installed or verified, and has not run
   * since. `prepare` runs twice per spec, and uses this to avoid repeating the work.
   */
  #prepared: string | undefined;
  /** Set when the first release failed, so nothing is running. */
  #isGone = false;

  constructor(context: AppContext, options: HooksOptions) {
    this.service = context.name;
    this.#context = context;
    this.#options = options;
    this.#dirs = new ReleaseDirs(options.dir);
    this.#settings = new AppSettings(context, options);
    this.#list = new ReleaseList({
      path: join(options.dir, 'releases.json'),
      keep: options.keep,
      keyOf: ({ version }) => version,
      remove: ({ version }) => this.#dirs.remove(version),
    });
  }

  async refuses(spec: Spec): Promise<string | undefined> {
    const { version } = spec;
    const dirs = this.#dirs;
    const problem =
      (await this.#settings.kindProblem()) ??
      specProblem(spec) ??
      (await this.#context.secrets.missing());
    if (problem !== undefined) return problem;
    const { current } = dirs;
    if ((await dirs.exists(current)) && (await dirs.target()) === undefined)
      return `${current} must be a link: move it aside (mv ${current} ${current}.old), and try again`;
    const releaseDir = dirs.pathOf(version);
    if (!(await dirs.exists(releaseDir))) return undefined;
    const known = await this.#list.find(version);
    if (known === undefined)
      return `${releaseDir} was not created by a deploy: move it elsewhere, or choose a new version`;
    return reuseProblem(spec, known, (await dirs.running())?.version);
  }

  async prepare(spec: Spec, step: StepContext): Promise<void> {
    const isInstalled = await this.#isInstalled(spec);
    if (isInstalled && this.#prepared === spec.id) return;
    const isRunning = (await this.#dirs.running())?.version === spec.version;
    // Rebuild a release that has never been healthy, because `build` may have been fixed since.
    const isUnproven = !isRunning && (await this.#list.find(spec.version))?.state !== 'good';
    if (!isInstalled || (isUnproven && this.#options.build !== undefined))
      await this.#install(spec, step);
    // Only fetch the files here. `activate` repairs the running release once the node is drained.
    else if (isRunning) await step.fetchFiles();
    else await this.#repair(spec, step);
    this.#prepared = spec.id;
  }

  get migrate(): App['migrate'] {
    if (this.#options.migrate === undefined) return undefined;
    return async ({ version }, step) =>
      this.#runInRelease('migrate', await this.#settings.desired(version), step);
  }

  async activate(spec: Spec | undefined, step: StepContext): Promise<void> {
    const dirs = this.#dirs;
    const running = (await dirs.running())?.version;
    this.#prepared = undefined;
    this.#lastOutput = '';
    if (step.isRollingBack && running !== spec?.version) await this.#list.markFailed(running);
    if (spec === undefined) {
      const { before } = await this.#list.read();
      // `before` is undefined if no release has been tried yet, in which case there is nothing to
      // restore.
      if (before !== undefined) await dirs.link(before);
      return this.#settings.clear();
    }
    const { version } = spec;
    const releaseDir = dirs.pathOf(version);
    if (!(await dirs.exists(releaseDir))) throw new StepError(`${releaseDir} is missing`);
    if (running === version && !step.isRollingBack) await this.#repair(spec, step);
    const settings = await this.#settings.activate(version, step);
    await this.#linkShared(settings, step);
    if ((await this.#list.find(version))?.state === 'prepared') {
      await this.#runInRelease('before', settings, step);
      await this.#list.mark(version, 'tried', (await dirs.target()) ?? null);
    }
    await dirs.link(join('releases', version));
  }

  async start(_spec: Spec | undefined, step: StepContext): Promise<void> {
    const running = await this.#dirs.running();
    this.#isGone = running === undefined;
    if (running === undefined) return;
    await this.#run('after', running.releaseDir, await this.#settings.of(running.version), step);
  }

  get health(): ResourceHealth | undefined {
    const health = healthOf(this.#options, () => this.#commandContext(), this.#lastOutput);
    if (this.#isGone || health === undefined) return undefined;
    return {
      ...health,
      check: (signal) => this.#settings.masked(health.check(signal)),
      output: async (signal) => (await this.#settings.masker())(await health.output(signal)),
    };
  }

  /**
   * Whether no release is installed. Anything that another tool installed at `current` also counts
   * as a release.
   */
  isEmpty(): Promise<boolean> {
    return this.#dirs.isEmpty();
  }

  get drainMs(): number | undefined {
    return this.#options.drain;
  }

  isStale(): Promise<boolean> {
    return this.#context.secrets.wasMissed();
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    await this.#settings.confirm();
    await this.#list.prune((await this.#dirs.running())?.version, specs);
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
    const dirs = this.#dirs;
    const target = (await dirs.target()) ?? 'nothing';
    if (target !== join('releases', version)) return `${dirs.current} points to ${target}`;
    if (!(await dirs.exists(dirs.current))) return `${dirs.pathOf(version)} is missing`;
    return this.#settings.pendingChange();
  }

  async verify(spec: Spec, step: StepContext): Promise<string | undefined> {
    if (!(await this.#isInstalled(spec))) return `${this.#dirs.pathOf(spec.version)} is missing`;
    const files = await step.fetchFiles({ isListOnly: true });
    return describeDrift(await findDrift(this.#release(spec, files), step.signal));
  }

  warning(): Promise<string | undefined> {
    return this.#dirs.leftovers();
  }

  async preview(spec: Spec, step: StepContext): Promise<Preview> {
    const files = await step.fetchFiles({ isListOnly: true });
    const running = await this.#runningRelease();
    if (running?.version === spec.version) {
      const drift = await findDrift(this.#release(spec, files), step.signal);
      const changes = drift.map(({ path, kind }) => {
        const type = kind === 'missing' ? 'added' : 'changed';
        return { path, type, note: 'repair' } as const;
      });
      return { changes };
    }
    const changes = await changesSince(files, running?.manifest);
    return this.#checkLinks(spec, files).then(
      () => ({ changes }),
      (problem) => ({ changes, problem }),
    );
  }

  async *logs({ lines, follows, signal }: LogOptions): AsyncGenerator<LogLine> {
    const { log, command_timeout: timeoutMs } = this.#options;
    if (log === undefined)
      throw new Error(`tserf does not run ${this.service}: set its 'log' option to see its output`);
    if (follows) throw new Error("the output of the 'log' command cannot be followed");
    const options = { ...(await this.#commandContext()), signal, timeoutMs };
    const command = runCommand(log, { ...options, name: "the command in 'log'" });
    const printed = await this.#settings.masked(command);
    const output = (await this.#settings.masker())(printed);
    const all = output === '' ? [] : output.trimEnd().split('\n');
    for (const text of all.slice(Math.max(0, all.length - lines))) yield { text };
  }

  /** Does not stop the app, because it is run by something other than tserf. */
  async remove({ deletesData }: RemoveOptions): Promise<Removal> {
    await this.#settings.requireSameKind();
    const dirs = this.#dirs;
    await this.#settings.clear();
    if ((await this.#runningRelease()) !== undefined) await dirs.link(null);
    await this.#list.clear();
    if (deletesData) await dirs.removeShared();
    const keptData = (await dirs.exists(dirs.sharedDir)) ? dirs.sharedDir : undefined;
    return { keptData, mayStillRun: true };
  }

  async #install(spec: Spec, step: StepContext): Promise<void> {
    const { version, content, atMs } = spec;
    const { enter, signal } = step;
    const dirs = this.#dirs;
    await this.#checkLinks(spec, await step.fetchFiles({ isListOnly: true }));
    await dirs.create();
    await dirs.sweep();
    const running = (await dirs.running())?.version;
    // If the running release's directory was deleted, remove the `current` link first, so that
    // reinstalling doesn't put the release into service before its hooks have run.
    if (running === version && !(await dirs.exists(dirs.pathOf(version)))) await dirs.link(null);
    const previous = await this.#runningRelease();
    // Add the release to the list before creating its directory, because directories that are not
    // in the list are assumed to belong to another tool.
    await this.#list.add({ version, content }, running, 'installing');
    const files = await step.fetchFiles();
    enter('installing');
    const onProgress = (fraction: number) => enter(`installing ${Math.floor(100 * fraction)} %`);
    await dirs.add(version, async (draft) => {
      await files.install(draft, { previous, modifiedMs: atMs, signal, onProgress });
      await checkLinksWithShared(draft, this.#options.shared);
    });
    const settings = await this.#settings.desired(version);
    await this.#linkShared(settings, step);
    await this.#runInRelease('build', settings, step);
    await this.#list.mark(version, 'prepared');
  }

  async #repair(spec: Spec, step: StepContext): Promise<void> {
    const { enter, signal } = step;
    const release = this.#release(spec, await step.fetchFiles());
    enter('verifying');
    const drift = await findDrift(release, signal);
    if (drift.length === 0) return;
    enter('repairing');
    const time = new Date().toISOString().replaceAll(':', '');
    const asideDir = join(release.notesDir, `replaced-${time}`);
    await release.files.repair(release.releaseDir, drift, {
      asideDir,
      modifiedMs: spec.atMs,
      signal,
    });
    this.#context.log.warn(
      `${this.service} ${spec.version}: repaired, because ${describeDrift(drift)}; replaced files are kept in ${asideDir}`,
    );
  }

  async #checkLinks({ version }: Spec, files: Files): Promise<void> {
    const { links, shared, dir } = this.#options;
    const allowed = [
      ...shared.map((path) => join(this.#dirs.sharedDir, path)),
      ...links.map((link) => resolve(dir, link)),
    ];
    await checkLinks((await files.summary()).externalLinks, this.#dirs.pathOf(version), allowed);
  }

  async #isInstalled(desired: Version): Promise<boolean> {
    const known = await this.#list.find(desired.version);
    return isComplete(known, desired) && this.#dirs.exists(this.#dirs.pathOf(desired.version));
  }

  /**
   * Returns the running release, or undefined if `current` does not point to one installed by a
   * deploy.
   */
  async #runningRelease() {
    const running = await this.#dirs.running();
    const known = await this.#list.find(running?.version);
    const manifest = manifestOf(known);
    if (known === undefined || manifest === undefined || !(await this.#isInstalled(known)))
      return undefined;
    return { version: known.version, dir: this.#dirs.pathOf(known.version), manifest };
  }

  #release({ version }: Pick<Spec, 'version'>, files: Files): InstalledRelease {
    const dirs = this.#dirs;
    const { shared } = this.#options;
    return { files, releaseDir: dirs.pathOf(version), notesDir: dirs.notesOf(version), shared };
  }

  /**
   * Runs a hook in the release directory. Any changes that the hook makes become part of the
   * release, so they are synced to disk and don't count as drift.
   */
  async #runInRelease(
    hook: Exclude<Hook, 'after'>,
    settings: Settings,
    step: StepContext,
  ): Promise<void> {
    if (this.#options[hook] === undefined) return;
    const { version } = settings;
    await this.#run(hook, this.#dirs.pathOf(version), settings, step);
    const files = await step.fetchFiles({ isListOnly: true });
    await acceptDifferences(this.#release(settings, files), step.signal);
    await syncTree(this.#dirs.pathOf(version), step.signal);
  }

  async #linkShared({ version, shared }: Settings, { signal }: StepContext): Promise<void> {
    if (shared.length === 0) return;
    const dir = this.#dirs.pathOf(version);
    const timeoutMs = this.#options.command_timeout;
    const script = linkSharedScript(this.#dirs.sharedDir, shared);
    await runCommand(script, { name: "linking 'shared'", dir, signal, timeoutMs });
    await syncTree(dir, signal);
  }

  async #run(hook: Hook, dir: string, settings: Settings, step: StepContext): Promise<void> {
    const command = this.#options[hook];
    if (command === undefined) return;
    step.enter(`running '${hook}'`);
    const running = runCommand(command, {
      dir,
      environment: environmentOf(this.service, settings),
      name: `the hook '${hook}'`,
      signal: step.signal,
      timeoutMs: this.#options.command_timeout,
      keepBackground: hook === 'before' || hook === 'after',
    });
    const output = await this.#settings.masked(running);
    if (hook === 'before' || hook === 'after') this.#lastOutput = output;
  }

  /** The working directory and environment for the `health` and `log` commands. */
  async #commandContext() {
    const running = await this.#dirs.running();
    if (running === undefined) return {};
    const settings = await this.#settings.of(running.version);
    return { dir: running.releaseDir, environment: environmentOf(this.service, settings) };
  }
}
