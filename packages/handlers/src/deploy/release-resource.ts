import { randomUUID } from 'node:crypto';
import { access, mkdir, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { createDir, errorCode, fromDisk, removeDir, runCommand, z } from '@tserf/agent/plugin';
import type { Spec, Version } from '@tserf/rollout';
import {
  fileRefSchema,
  healthOf,
  type Resource,
  type ResourceHealth,
  type StepContext,
  StepError,
  versionSha256,
} from '@tserf/rollout';
import { type AppOptions, versionProblem } from './options.js';
import { ReleaseList } from './release-list.js';

/** What a spec for an app contains: the archive of the release. */
const contentSchema = z.strictObject({ file: fileRefSchema });

/** Begins the names of directories that are being filled or deleted. Releases cannot have such names. */
const draftPrefix = '.tserf-';

/** Unpacks an archive into a new directory. Its links may point to `links` outside of that directory. */
export type Unpack = (
  archive: string,
  dir: string,
  options: { readonly links: readonly string[]; readonly signal: AbortSignal },
) => Promise<void>;

/** The release to which `current` leads. It may be one that other tools have installed. */
interface Running {
  readonly version: string;
  readonly releaseDir: string;
}

/**
 * The releases of an app on this node. Its directory contains `releases/VERSION` for each release, `current`, a link to the one that runs, and
 * `releases.json`, which lists the releases. Directories that are not in the list are never deleted.
 */
export class ReleaseResource implements Resource {
  readonly service: string;
  readonly #app: string;
  readonly #options: AppOptions;
  readonly #unpack: Unpack;
  readonly #releasesDir: string;
  readonly #current: string;
  readonly #list: ReleaseList;
  /** The output of the last command. A service that does not become healthy often says why. */
  #printed = '';
  /** The version that was unpacked last since the agent started. */
  #unpacked: string | undefined;
  /** Whether the first release has failed, so that none runs. */
  #isGone = false;

  constructor(app: string, options: AppOptions, unpack: Unpack) {
    this.service = app;
    this.#app = app;
    this.#options = options;
    this.#unpack = unpack;
    this.#releasesDir = join(options.dir, 'releases');
    this.#current = join(options.dir, 'current');
    this.#list = new ReleaseList({
      path: join(options.dir, 'releases.json'),
      keep: options.keep,
      keyOf: ({ version }) => version,
      remove: ({ version }) => this.#remove(version),
    });
  }

  async refuses({ version, content }: Spec): Promise<string | undefined> {
    const { data, success } = contentSchema.safeParse(content);
    if (!success) return `${this.#app} is installed from archives, and the spec has none`;
    const problem = versionProblem(version);
    if (problem !== undefined) return problem;
    const current = this.#current;
    if ((await this.#exists(current)) && (await this.#target()) === undefined)
      return `${current} must be a link: move it away (mv ${current} ${current}.old), and try again`;
    const releaseDir = this.#pathOf(version);
    if (!(await this.#exists(releaseDir))) return undefined;
    const known = await this.#list.find(version);
    if (known === undefined)
      return `${releaseDir} is from no deploy: move it away, or choose a new version`;
    const mayGo = known.state !== 'good' && (await this.#running())?.version !== version;
    return mayGo || versionSha256(known) === data.file.sha256
      ? undefined
      : `${version} is here with other content: choose a new version`;
  }

  async prepare({ version, content }: Spec, context: StepContext): Promise<void> {
    const { enter, signal } = context;
    const { file } = contentSchema.parse(content);
    const releaseDir = this.#pathOf(version);
    const known = await this.#list.find(version);
    const running = (await this.#running())?.version;
    // A power cut may have left empty files in a release that was unpacked just before.
    const isTrusted = known?.state !== 'prepared' || [this.#unpacked, running].includes(version);
    if (isTrusted && versionSha256(known) === file.sha256 && (await this.#exists(releaseDir)))
      return;
    await this.#createDir();
    await this.#deleteDrafts();
    // The running release was deleted. Unpacking it again must not put it into service without its commands.
    if (running === version && !(await this.#exists(releaseDir))) await this.#link(null);
    // Before the directory exists: one that is not in the list would not be ours.
    await this.#list.add({ version, content }, running);
    enter('fetching');
    const archive = await context.fetchFile();
    enter('unpacking');
    const draft = this.#newDraft();
    const links = this.#options.links.map((link) => resolve(this.#options.dir, link));
    await this.#unpack(archive, draft, { links, signal });
    await rename(draft, releaseDir);
    this.#unpacked = version;
  }

  async activate(spec: Spec | undefined, context: StepContext): Promise<void> {
    const running = (await this.#running())?.version;
    if (context.isRollingBack && running !== spec?.version) await this.#list.markFailed(running);
    if (spec === undefined) {
      const { before } = await this.#list.read();
      // Undefined if no release has been tried yet, so there is nothing to restore.
      if (before !== undefined) await this.#link(before);
      return;
    }
    const { version } = spec;
    const releaseDir = this.#pathOf(version);
    if (!(await this.#exists(releaseDir))) throw new StepError(`${releaseDir} is missing`);
    if ((await this.#list.find(version))?.state === 'prepared') {
      await this.#run('before', { version, releaseDir }, context);
      await this.#list.mark(version, 'tried', (await this.#target()) ?? null);
    }
    await this.#link(join('releases', version));
  }

  async start(_spec: Spec | undefined, context: StepContext): Promise<void> {
    const running = await this.#running();
    this.#isGone = running === undefined;
    if (running !== undefined) await this.#run('after', running, context);
  }

  get health(): ResourceHealth | undefined {
    if (this.#isGone) return undefined;
    const where = async () => {
      const running = await this.#running();
      return running === undefined ? {} : this.#runOptions(running);
    };
    return healthOf(this.#options, where, this.#printed);
  }

  /** `current` is missing, or leads nowhere. What other tools have installed there counts as a release. */
  async isEmpty(): Promise<boolean> {
    try {
      await fromDisk(this.#options.dir, () => access(this.#current));
      return false;
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '')) return true;
      throw error;
    }
  }

  get drainMs(): number | undefined {
    return this.#options.drain;
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    await this.#list.prune((await this.#running())?.version, specs);
  }

  async find(wanted: string): Promise<Version['content']> {
    const release = await this.#list.find(wanted);
    const isHere =
      release?.state === 'good' &&
      contentSchema.safeParse(release.content).success &&
      (await this.#exists(this.#pathOf(wanted)));
    return isHere ? release.content : undefined;
  }

  /** Everything that is here, also if it has not been healthy. */
  async releases(): Promise<readonly Version[]> {
    return (await this.#list.read()).releases;
  }

  async difference({ version }: Spec): Promise<string | undefined> {
    const target = (await this.#target()) ?? 'nothing';
    return target === join('releases', version) && (await this.#exists(this.#current))
      ? undefined
      : `${this.#current} leads to ${target}`;
  }

  async #createDir(): Promise<void> {
    try {
      // `createDir` blocks the agent, but has the better errors.
      await mkdir(this.#releasesDir, { recursive: true }).catch(() => createDir(this.#releasesDir));
    } catch (cause) {
      if (errorCode(cause) !== 'EACCES') throw cause;
      const { dir } = this.#options;
      throw new Error(`${dir} must belong to the user of the agent`, { cause });
    }
  }

  #pathOf(version: string): string {
    return join(this.#releasesDir, version);
  }

  #exists(path: string): Promise<boolean> {
    return fromDisk(this.#options.dir, () =>
      access(path).then(
        () => true,
        () => false,
      ),
    );
  }

  /** Where `current` leads. Undefined if it is missing, or not a link. */
  async #target(): Promise<string | undefined> {
    try {
      return await fromDisk(this.#options.dir, () => readlink(this.#current));
    } catch (error) {
      if (['ENOENT', 'ENOTDIR', 'EINVAL'].includes(errorCode(error) ?? '')) return undefined;
      throw error;
    }
  }

  async #running(): Promise<Running | undefined> {
    const target = await this.#target();
    return target === undefined
      ? undefined
      : { version: basename(target), releaseDir: resolve(this.#options.dir, target) };
  }

  /** Replaces the link atomically: at any time, `current` is a complete release. */
  async #link(target: string | null): Promise<void> {
    if (target === null) return rm(this.#current, { force: true });
    const next = this.#newDraft();
    await symlink(target, next);
    await rename(next, this.#current);
  }

  async #run(hook: 'before' | 'after', release: Running, context: StepContext): Promise<void> {
    const command = this.#options[hook];
    if (command === undefined) return;
    context.enter(`running '${hook}'`);
    const { signal } = context;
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
    return { dir: releaseDir, environment: { DEPLOY_APP: this.#app, DEPLOY_VERSION: version } };
  }

  /** The directory loses its name first: after a crash, no half of a release has it. */
  async #remove(version: string): Promise<void> {
    if (await this.#exists(this.#pathOf(version)))
      await rename(this.#pathOf(version), this.#newDraft());
    await this.#deleteDrafts();
  }

  #newDraft(): string {
    return join(this.#releasesDir, `${draftPrefix}${randomUUID()}`);
  }

  /** Deletes also what a crash left behind. A thread that was ended may still write there for a moment. */
  async #deleteDrafts(): Promise<void> {
    for (const name of await fromDisk(this.#options.dir, () => readdir(this.#releasesDir)))
      if (name.startsWith(draftPrefix)) await removeDir(join(this.#releasesDir, name));
  }
}
