import { join, resolve } from 'node:path';
import { type HandlerLog, pause, runCommand, syncTree, z } from '@tserf/agent/plugin';
import {
  type Files,
  healthOf,
  manifestOf,
  type Preview,
  type Resource,
  type ResourceHealth,
  type Spec,
  type StepContext,
  StepError,
  sha256Schema,
  type Version,
} from '@tserf/rollout';
import { type AppOptions, versionProblem } from './options.js';
import { ReleaseDirs, type Running } from './release-dirs.js';
import {
  acceptDifferences,
  describeDrift,
  findDrift,
  type InstalledRelease,
} from './release-drift.js';
import { checkLinks } from './release-links.js';
import { ReleaseList } from './release-list.js';

/** What a spec for an app contains: the files of the release. */
const contentSchema = z.strictObject({ manifest: sha256Schema });

/** A new node also reconciles the app's pushed files, which need the same lease. They get this head start, so that the app starts with them. */
const filesHeadStartMs = 3_000;

/** The releases of an app on this node. `releases.json` lists them; directories that are not in the list are never deleted. */
export class ReleaseResource implements Resource {
  readonly service: string;
  readonly #options: AppOptions;
  readonly #log: HandlerLog;
  readonly #dirs: ReleaseDirs;
  readonly #list: ReleaseList;
  /** The output of the last command. A service that does not become healthy often says why. */
  #printed = '';
  /** The ID of the spec whose release was last installed or verified, and has not run since. `prepare` runs twice for each. */
  #prepared: string | undefined;
  /** Whether the first release has failed, so that none runs. */
  #isGone = false;

  constructor(app: string, options: AppOptions, log: HandlerLog) {
    this.service = app;
    this.#options = options;
    this.#log = log;
    this.#dirs = new ReleaseDirs(options.dir);
    this.#list = new ReleaseList({
      path: join(options.dir, 'releases.json'),
      keep: options.keep,
      keyOf: ({ version }) => version,
      remove: ({ version }) => this.#dirs.remove(version),
    });
  }

  async refuses(spec: Spec): Promise<string | undefined> {
    const { version, content } = spec;
    const dirs = this.#dirs;
    if (!contentSchema.safeParse(content).success)
      return `${this.service} is installed from files, and the spec has none`;
    const problem = versionProblem(version);
    if (problem !== undefined) return problem;
    const { current } = dirs;
    if ((await dirs.exists(current)) && (await dirs.target()) === undefined)
      return `${current} must be a link: move it away (mv ${current} ${current}.old), and try again`;
    const releaseDir = dirs.pathOf(version);
    if (!(await dirs.exists(releaseDir))) return undefined;
    const known = await this.#list.find(version);
    if (known === undefined)
      return `${releaseDir} is from no deploy: move it away, or choose a new version`;
    const mayGo = known.state !== 'good' && (await dirs.running())?.version !== version;
    return mayGo || manifestOf(known) === manifestOf(spec)
      ? undefined
      : `${version} is here with other content: choose a new version (tserf deploy ${this.service} VERSION SOURCE)`;
  }

  async prepare(spec: Spec, step: StepContext): Promise<void> {
    const isInstalled = await this.#isInstalled(spec);
    if (isInstalled && this.#prepared === spec.id) return;
    if (!isInstalled) await this.#install(spec, step);
    // The release that is in use is repaired by `activate`, when the node is drained.
    else if ((await this.#dirs.running())?.version === spec.version) await step.fetchFiles();
    else await this.#repair(spec, step);
    if (step.isReconciling && (await this.isEmpty())) await pause(filesHeadStartMs, step.signal);
    this.#prepared = spec.id;
  }

  async activate(spec: Spec | undefined, step: StepContext): Promise<void> {
    const dirs = this.#dirs;
    const running = (await dirs.running())?.version;
    this.#prepared = undefined;
    this.#printed = '';
    if (step.isRollingBack && running !== spec?.version) await this.#list.markFailed(running);
    if (spec === undefined) {
      const { before } = await this.#list.read();
      // Undefined if no release has been tried yet, so there is nothing to restore.
      if (before !== undefined) await dirs.link(before);
      return;
    }
    const { version } = spec;
    const releaseDir = dirs.pathOf(version);
    if (!(await dirs.exists(releaseDir))) throw new StepError(`${releaseDir} is missing`);
    if (running === version && !step.isRollingBack) await this.#repair(spec, step);
    if ((await this.#list.find(version))?.state === 'prepared') {
      await this.#runBefore({ version, releaseDir }, step);
      await this.#list.mark(version, 'tried', (await dirs.target()) ?? null);
    }
    await dirs.link(join('releases', version));
  }

  async start(_spec: Spec | undefined, step: StepContext): Promise<void> {
    const running = await this.#dirs.running();
    this.#isGone = running === undefined;
    if (running !== undefined) await this.#run('after', running, step);
  }

  get health(): ResourceHealth | undefined {
    if (this.#isGone) return undefined;
    const where = async () => {
      const running = await this.#dirs.running();
      return running === undefined ? {} : this.#runOptions(running);
    };
    return healthOf(this.#options, where, this.#printed);
  }

  /** What other tools have installed at `current` counts as a release. */
  isEmpty(): Promise<boolean> {
    return this.#dirs.isEmpty();
  }

  get drainMs(): number | undefined {
    return this.#options.drain;
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    await this.#list.prune((await this.#dirs.running())?.version, specs);
  }

  async find(version: string): Promise<Version['content']> {
    const release = await this.#list.find(version);
    const isHere = release?.state === 'good' && (await this.#isInstalled(release));
    return isHere ? release.content : undefined;
  }

  /** Everything that is here, also if it has not been healthy. */
  async releases(): Promise<readonly Version[]> {
    return (await this.#list.read()).releases;
  }

  async difference({ version }: Spec): Promise<string | undefined> {
    const dirs = this.#dirs;
    const target = (await dirs.target()) ?? 'nothing';
    if (target !== join('releases', version)) return `${dirs.current} leads to ${target}`;
    return (await dirs.exists(dirs.current)) ? undefined : `${dirs.pathOf(version)} is missing`;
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
    const changes =
      (await files.changesSince(running?.manifest)) ?? (await files.changesSince(undefined)) ?? [];
    return this.#checkLinks(spec, files).then(
      () => ({ changes }),
      (problem) => ({ changes, problem }),
    );
  }

  async #install(spec: Spec, step: StepContext): Promise<void> {
    const { version, content, atMs } = spec;
    const { enter, signal } = step;
    const dirs = this.#dirs;
    await this.#checkLinks(spec, await step.fetchFiles({ isListOnly: true }));
    await dirs.create();
    await dirs.sweep();
    const running = (await dirs.running())?.version;
    // The running release was deleted. Installing it again must not put it into service without its commands.
    if (running === version && !(await dirs.exists(dirs.pathOf(version)))) await dirs.link(null);
    const previous = await this.#runningRelease();
    // Before the directory exists: one that is not in the list would not be ours.
    await this.#list.add({ version, content }, running);
    const files = await step.fetchFiles();
    enter('installing');
    const onProgress = (fraction: number) => enter(`installing ${Math.floor(100 * fraction)} %`);
    await dirs.add(version, (draft) =>
      files.install(draft, { previous, modifiedMs: atMs, signal, onProgress }),
    );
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
    this.#log.warn(
      `${this.service} ${spec.version}: repaired, because ${describeDrift(drift)}; replaced files are kept in ${asideDir}`,
    );
  }

  async #checkLinks({ version }: Spec, files: Files): Promise<void> {
    const { links, dir } = this.#options;
    const allowed = links.map((link) => resolve(dir, link));
    await checkLinks((await files.summary()).externalLinks, this.#dirs.pathOf(version), allowed);
  }

  async #isInstalled(wanted: Version): Promise<boolean> {
    const known = await this.#list.find(wanted.version);
    if (known === undefined || manifestOf(known) !== manifestOf(wanted)) return false;
    return this.#dirs.exists(this.#dirs.pathOf(wanted.version));
  }

  /** Undefined unless `current` leads to a release from a deploy. */
  async #runningRelease() {
    const running = await this.#dirs.running();
    const known = await this.#list.find(running?.version);
    const manifest = manifestOf(known);
    if (known === undefined || manifest === undefined || !(await this.#isInstalled(known)))
      return undefined;
    return { version: known.version, dir: this.#dirs.pathOf(known.version), manifest };
  }

  #release({ version }: Pick<Spec, 'version'>, files: Files): InstalledRelease {
    return { files, releaseDir: this.#dirs.pathOf(version), notesDir: this.#dirs.notesOf(version) };
  }

  /** What the command has written is part of the release: it must survive a power cut, and it is not drift. */
  async #runBefore(release: Running, step: StepContext): Promise<void> {
    if (this.#options.before === undefined) return;
    await this.#run('before', release, step);
    const files = await step.fetchFiles({ isListOnly: true });
    await acceptDifferences(this.#release(release, files), step.signal);
    await syncTree(release.releaseDir, step.signal);
  }

  async #run(hook: 'before' | 'after', release: Running, step: StepContext): Promise<void> {
    const command = this.#options[hook];
    if (command === undefined) return;
    step.enter(`running '${hook}'`);
    const { signal } = step;
    const timeoutMs = this.#options.command_timeout;
    this.#printed = await runCommand(command, {
      ...this.#runOptions(release),
      name: `the hook '${hook}'`,
      signal,
      timeoutMs,
      leavesGroup: true,
    });
  }

  #runOptions({ version, releaseDir }: Running) {
    return { dir: releaseDir, environment: { DEPLOY_APP: this.service, DEPLOY_VERSION: version } };
  }
}
