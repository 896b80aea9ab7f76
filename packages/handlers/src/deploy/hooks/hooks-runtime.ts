import { basename, join, resolve } from 'node:path';
import { type Check, shortList, syncTree } from '@tserf/agent/experimental';
import { runCommand, TserfError } from '@tserf/agent/plugin';
import {
  type Files,
  healthOf,
  manifestOf,
  type Preview,
  type ResourceHealth,
  runStepCommand,
  type StepContext,
  StepError,
  sha256Schema,
} from '@tserf/rollout';
import { hookRemedy } from '../../shared/command-remedies.js';
import type { LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import { changesSince, touchScript } from '../app/file-release.js';
import { versionProblem } from '../app/names.js';
import { readersOf } from '../app/readers.js';
import { type Current, isSameRelease, type Release } from '../app/release.js';
import type { ReleaseList } from '../app/release-list.js';
import type {
  InstallStep,
  ReleaseFiles,
  RunningSettings,
  Runtime,
  RuntimeContext,
} from '../app/runtime.js';
import { environmentOf, type Settings } from '../app/settings.js';
import { describeKeptFiles, isWithin, linkSharedScript } from '../app/shared-dirs.js';
import { namedLimit } from '../app/written-files.js';
import { bytesOf, OwnFiles } from './own-files.js';
import { ReleaseDirs } from './release-dirs.js';
import {
  acceptDifferences,
  describeDrift,
  findDrift,
  forgetDifferences,
  type InstalledRelease,
} from './release-drift.js';
import { checkLinks, checkLinksWithShared } from './release-links.js';
import { setReaders } from './release-readers.js';

interface Hook {
  readonly name: 'build' | 'migrate' | 'before' | 'after';
  readonly command: string | undefined;
}

interface Records {
  readonly list: Pick<ReleaseList, 'good'>;
  readonly stateFile: InstalledRelease['stateFile'];
}

/**
 * Installs releases in a directory, and runs hooks as the agent's user. It never deletes a
 * directory that a deploy did not create.
 */
export class HooksRuntime implements Runtime {
  readonly #context: RuntimeContext;
  readonly #dir: string;
  readonly #stateFile: InstalledRelease['stateFile'];
  readonly #list: Records['list'];
  readonly #dirs: ReleaseDirs;
  /** The output of `after`, which often explains why a service fails to become healthy. */
  #lastOutput = '';

  constructor(context: RuntimeContext, dir: string, { list, stateFile }: Records) {
    this.#context = context;
    this.#dir = dir;
    this.#stateFile = stateFile;
    this.#list = list;
    this.#dirs = new ReleaseDirs(dir);
  }

  readonly files: ReleaseFiles = {
    setReaders: async (release, readers, signal) => {
      if ((await this.#owns(release)) && (await this.has(release)))
        await setReaders(this.#dirs.pathOf(release.version), readers, signal);
    },
    written: async (release, discard) => {
      const isOwned = await this.#owns(release);
      const files = isOwned ? await this.#ownFiles(release.version, discard).written() : new Map();
      const paths = [...files.keys()].sort().slice(0, namedLimit);
      return { count: files.size, bytes: bytesOf(files), paths };
    },
    writtenDirOf: ({ version }) => this.#dirs.pathOf(version),
    setAside: () => this.#dirs.setAside.list(),
  };

  async current(): Promise<Current | undefined> {
    const name = await this.#dirs.target();
    if (name === undefined) return undefined;
    const version = basename(name);
    return { name, version, is: (release) => release.version === version };
  }

  /** Anything that another tool installed at `current` also counts as a release. */
  isEmpty(): Promise<boolean> {
    return this.#dirs.isEmpty();
  }

  async hadSecrets(): Promise<boolean> {
    const current = await this.current();
    return current !== undefined && this.#dirs.hadSecrets(current.version);
  }

  has({ version }: Release): Promise<boolean> {
    return this.#dirs.exists(this.#dirs.pathOf(version));
  }

  async discover(): Promise<Release[]> {
    const location = { runtime: 'hooks', dir: this.#dir } as const;
    const releases: Release[] = [];
    for (const version of await this.#dirs.names()) {
      if (versionProblem(version) !== undefined) continue;
      const manifest = await this.#dirs.manifestOf(version);
      if (manifest !== undefined) releases.push({ version, content: { manifest }, location });
    }
    return releases;
  }

  async difference(release: Release): Promise<string | undefined> {
    const target = (await this.#dirs.target()) ?? 'nothing';
    if (target !== join('releases', release.version))
      return `${this.#dirs.current} points to ${target}`;
    return (await this.has(release)) ? undefined : this.#missing(release);
  }

  async refuses(release: Release, isKnown: boolean): Promise<string | undefined> {
    const dirs = this.#dirs;
    const { current } = dirs;
    if ((await dirs.exists(current)) && (await dirs.target()) === undefined)
      return `${current} must be a link: move it aside (mv ${current} ${current}.old), and try again`;
    if (isKnown || !(await this.has(release))) return undefined;
    return `${dirs.pathOf(release.version)} was not created by a deploy: move it elsewhere, or choose a new version`;
  }

  async preview(
    settings: Settings,
    running: Release | undefined,
    step: StepContext,
  ): Promise<Preview> {
    const files = await step.fetchFiles({ isListOnly: true });
    if (running !== undefined && isSameRelease(running, settings)) {
      const drift = await findDrift(this.#installed(settings, files), step.signal);
      const changes = drift.map(({ path, kind }) => {
        const type = kind === 'missing' ? 'added' : 'changed';
        return { path, type, note: 'repair' } as const;
      });
      return { changes };
    }
    const changes = await changesSince(files, manifestOf(running));
    return this.#checkLinks(settings, files).then(
      () => ({ changes }),
      (problem) => ({ changes, problem }),
    );
  }

  warning(): Promise<string | undefined> {
    return this.#dirs.leftovers();
  }

  async install(settings: Settings, step: InstallStep): Promise<void> {
    const { version } = settings;
    const { enter, signal, spec } = step;
    const dirs = this.#dirs;
    await this.#checkLinks(settings, await step.fetchFiles({ isListOnly: true }));
    await dirs.create();
    await dirs.sweep();
    await this.#remove(version);
    // If the running release's directory was deleted, remove the `current` link first, so that
    // reinstalling doesn't put the release into service before its hooks have run.
    if ((await this.current())?.is(settings) && (await dirs.isEmpty())) await dirs.link(null);
    const previous = await this.#currentFiles();
    const files = await step.fetchFiles();
    enter('installing');
    const onProgress = (fraction: number) => enter(`installing ${Math.floor(100 * fraction)} %`);
    const readers = readersOf(settings);
    await dirs.add(version, files.manifest, async (draft) => {
      await files.install(draft, { previous, modifiedMs: spec.atMs, signal, onProgress });
      await checkLinksWithShared(draft, settings.shared);
      if (readers !== undefined) await setReaders(draft, readers, signal);
    });
    await this.#ownFiles(version).noteInstalled();
    await this.#linkShared(settings, step);
    await this.#runInRelease(
      { name: 'build', command: this.#context.options.build },
      settings,
      step,
    );
  }

  async verify(settings: Settings, step: StepContext): Promise<string | undefined> {
    if (!(await this.has(settings))) return this.#missing(settings);
    const files = await step.fetchFiles({ isListOnly: true });
    const release = this.#installed(settings, files);
    const damage = describeDrift(await findDrift(release, step.signal));
    return damage && `${damage} (a repair keeps what it replaces in ${this.#dirs.setAside.dir})`;
  }

  async repair(settings: Settings, step: InstallStep, damage: string): Promise<void> {
    const { enter, signal, spec } = step;
    const release = this.#installed(settings, await step.fetchFiles());
    enter('repairing');
    const drift = await findDrift(release, signal);
    const asideDir = await this.#dirs.setAside.newPath(settings.version);
    const options = { asideDir, modifiedMs: spec.atMs, signal };
    const repaired = drift.flatMap(({ path, kind }) => (kind === 'mode' ? [] : path));
    await this.#ownFiles(settings.version).change(
      () => release.files.repair(release.releaseDir, drift, options),
      (path) => isWithin(path, repaired),
    );
    this.#context.log.warn(
      `${this.#context.name} ${spec.version}: repaired, because ${damage}; replaced files are kept in ${asideDir}`,
    );
    if (repaired.length > 0)
      step.remark?.(
        `restored ${shortList(repaired, namedLimit)}; what it replaced is in ${asideDir}`,
      );
  }

  migrate(command: string, settings: Settings, step: StepContext): Promise<void> {
    return this.#runInRelease({ name: 'migrate', command }, settings, step);
  }

  async beforeSwitch(settings: Settings, step: StepContext): Promise<void> {
    const command = this.#context.options.before;
    if (command === undefined) return;
    await this.#linkShared(settings, step);
    await this.#ownFiles(settings.version).change(
      () => this.#runInRelease({ name: 'before', command }, settings, step),
      (path, written) => !written.has(path),
    );
  }

  async touch({ version }: Release, modifiedMs: number, signal: AbortSignal): Promise<void> {
    const dir = this.#dirs.pathOf(version);
    const timeoutMs = this.#context.options.command_timeout;
    await this.#ownFiles(version).change(
      () => runCommand(touchScript(modifiedMs), { name: 'touch', dir, signal, timeoutMs }),
      () => false,
    );
  }

  async select(settings: Settings, step: StepContext): Promise<void> {
    if (!(await this.has(settings))) throw new StepError(this.#missing(settings));
    await this.#linkShared(settings, step);
    await this.#ownFiles(settings.version).noteSwitch();
    if (Object.keys(settings.secrets).length > 0) await this.#dirs.noteSecrets(settings.version);
    await this.#dirs.link(join('releases', settings.version));
  }

  deselect(_signal: AbortSignal, replaced: string | undefined): Promise<void> {
    return this.#dirs.link(replaced ?? null);
  }

  async start(settings: Settings, step: StepContext): Promise<void> {
    const hook = { name: 'after', command: settings.after } as const;
    this.#lastOutput = await this.#run(hook, await this.#currentDir(), settings, step);
  }

  health(health: Check | undefined, running: RunningSettings): ResourceHealth | undefined {
    const options = { ...this.#context.options, health };
    return healthOf(options, () => this.#commandContext(running), this.#lastOutput);
  }

  async *logs(
    { lines, follows, signal }: LogOptions,
    running: RunningSettings,
  ): AsyncGenerator<LogLine> {
    const { log, command_timeout: timeoutMs } = this.#context.options;
    if (log === undefined)
      throw new TserfError(
        'MISCONFIGURED',
        `tserf does not run ${this.#context.name}: set its 'log' option to see its output`,
      );
    if (follows)
      throw new TserfError('INVALID', "the output of the 'log' command cannot be followed");
    const options = { ...(await this.#commandContext(running)), signal, timeoutMs };
    const command = runCommand(log, { ...options, name: "the command in 'log'" });
    const output = options.mask(await this.#context.masking.masked(command));
    const all = output === '' ? [] : output.trimEnd().split('\n');
    for (const text of all.slice(Math.max(0, all.length - lines))) yield { text };
  }

  async delete(release: Release): Promise<void> {
    if (await this.#owns(release)) await this.#remove(release.version);
  }

  /** Does not stop the app, because it is run by something other than tserf. */
  async remove(releases: readonly Release[], { deletesData }: RemoveOptions): Promise<Removal> {
    const dirs = this.#dirs;
    const current = await this.current();
    for (const release of releases) {
      if (current?.is(release) && (await this.#owns(release))) await dirs.link(null);
      await this.delete(release);
    }
    if (await dirs.isEmpty()) await dirs.removeReserve();
    if (deletesData) await dirs.removeData();
    const kept = [
      ...((await dirs.exists(dirs.sharedDir)) ? [dirs.sharedDir] : []),
      ...((await dirs.setAside.list()).length > 0 ? [dirs.setAside.dir] : []),
    ];
    return { keptData: kept.join(' and ') || undefined, mayStillRun: true };
  }

  /** After `dir` has changed, something else may have taken the place of an old release. */
  async #owns(release: Release): Promise<boolean> {
    return (await this.#dirs.manifestOf(release.version)) === manifestOf(release);
  }

  async #checkLinks({ version, shared }: Settings, files: Files): Promise<void> {
    const allowed = [
      ...shared.map((path) => join(this.#dirs.sharedDir, path)),
      ...this.#context.options.links.map((link) => resolve(this.#dir, link)),
    ];
    await checkLinks((await files.summary()).externalLinks, this.#dirs.pathOf(version), allowed);
  }

  /** Returns where unchanged files can be copied from. */
  async #currentFiles() {
    const current = await this.current();
    if (current === undefined || (await this.isEmpty())) return undefined;
    const manifest = sha256Schema.safeParse(await this.#dirs.manifestOf(current.version)).data;
    return manifest === undefined
      ? undefined
      : { dir: this.#dirs.pathOf(current.version), manifest };
  }

  async #currentDir(): Promise<string> {
    return resolve(this.#dir, (await this.#dirs.target()) ?? 'current');
  }

  async #remove(version: string): Promise<void> {
    const written = await this.#ownFiles(version).written();
    const aside = await this.#dirs.remove(version, new Set(written.keys()));
    const { name, log } = this.#context;
    if (aside !== undefined) log.warn(`${name} ${version}: moved the app's files to ${aside}`);
    await forgetDifferences(this.#stateFile, this.#dirs.notesOf(version));
  }

  #ownFiles(version: string, discard = this.#context.options.discard): OwnFiles {
    return new OwnFiles({
      releaseDir: this.#dirs.pathOf(version),
      notesDir: this.#dirs.notesOf(version),
      discard,
      isGood: this.#list.good.some(
        ({ location, version: good }) =>
          good === version && location.runtime === 'hooks' && location.dir === this.#dir,
      ),
    });
  }

  #installed({ version, shared }: Settings, files: Files): InstalledRelease {
    const dirs = this.#dirs;
    return {
      files,
      releaseDir: dirs.pathOf(version),
      notesDir: dirs.notesOf(version),
      shared,
      stateFile: this.#stateFile,
    };
  }

  #missing({ version }: Release): string {
    return `${this.#dirs.pathOf(version)} is missing`;
  }

  /**
   * Runs a hook in the release directory. Any changes that the hook makes become part of the
   * release, so they are synced to disk and don't count as drift.
   */
  async #runInRelease(hook: Hook, settings: Settings, step: StepContext): Promise<void> {
    if (hook.command === undefined) return;
    const dir = this.#dirs.pathOf(settings.version);
    await this.#run(hook, dir, settings, step);
    const files = await step.fetchFiles({ isListOnly: true });
    await acceptDifferences(this.#installed(settings, files), step.signal);
    await syncTree(dir, step.signal);
  }

  async #linkShared({ version, shared }: Settings, step: StepContext): Promise<void> {
    if (shared.length === 0) return;
    const { signal } = step;
    const dir = this.#dirs.pathOf(version);
    const timeoutMs = this.#context.options.command_timeout;
    const use = (await this.#ownFiles(version).isUnused()) ? 'unused' : 'used';
    const script = linkSharedScript(this.#dirs.sharedDir, shared, use);
    const output = await runCommand(script, { name: "linking 'shared'", dir, signal, timeoutMs });
    const kept = describeKeptFiles(output);
    if (kept !== undefined) step.remark?.(kept);
    await syncTree(dir, signal);
  }

  /** Resolves to the hook's output. */
  async #run(
    { name, command }: Hook,
    dir: string,
    settings: Settings,
    step: StepContext,
  ): Promise<string> {
    if (command === undefined) return '';
    step.enter(`running '${name}'`);
    const running = runStepCommand(command, step, {
      dir,
      environment: environmentOf(this.#context.name, settings),
      name: `the hook '${name}'`,
      timeoutMs: this.#context.options.command_timeout,
      remedy: hookRemedy,
      keepBackground: name === 'before' || name === 'after',
    });
    return this.#context.masking.masked(running);
  }

  /** The working directory, environment and mask for the `health` and `log` commands. */
  async #commandContext(running: RunningSettings) {
    const settings = await running();
    const mask = await this.#context.masking.masker();
    if (settings === undefined) return { mask };
    return {
      mask,
      dir: await this.#currentDir(),
      environment: environmentOf(this.#context.name, settings),
    };
  }
}
