import { reasonOf } from '@tserf/agent/experimental';
import { type StepContext, StepError } from '@tserf/rollout';
import type { AppContext } from './app.js';
import type { AppParts, AppState } from './app-state.js';
import type { FileCare } from './file-care.js';
import { isSameRelease, type Release } from './release.js';
import type { ReleaseList } from './release-list.js';
import { hasFailed, isComplete } from './release-rules.js';
import type { InstallStep } from './runtime.js';
import type { AppSettings, Settings } from './settings.js';

/** Installs, checks and deletes single releases of an app, and keeps their list up to date. */
export class ReleaseSteps {
  readonly #context: AppContext;
  readonly #runtimeAt: AppParts['runtimeAt'];
  readonly #list: ReleaseList;
  readonly #settings: AppSettings;
  readonly #state: AppState;
  readonly #files: FileCare;

  constructor(context: AppContext, parts: AppParts, state: AppState, files: FileCare) {
    this.#context = context;
    this.#runtimeAt = parts.runtimeAt;
    this.#list = parts.list;
    this.#settings = parts.settings;
    this.#state = state;
    this.#files = files;
  }

  async install(settings: Settings, step: InstallStep): Promise<void> {
    const { install } = this.#settings.optionsOf(settings);
    if (
      step.spec.type === 'update' &&
      step.spec.ignoresCache &&
      !step.isReconciling &&
      install === undefined
    )
      throw new StepError("-reinstall has nothing to run, because the app has no 'install'");
    const failed = this.#list.all.filter(hasFailed);
    await this.delete(failed.filter((release) => !isSameRelease(release, settings)));
    await this.#list.put(settings, 'installing');
    try {
      await this.#runtimeAt(settings.location).install(settings, step);
    } catch (error) {
      // A build can open its release by accident, as with `cp -a`, and a failed one is kept.
      await this.#files
        .protect(settings, step)
        .catch((cause) => this.#warn('cannot protect the failed release', cause));
      throw error;
    }
    await this.#list.put(settings, 'prepared');
  }

  async damageOf(settings: Settings, step: StepContext): Promise<string | undefined> {
    const runtime = this.#runtimeAt(settings.location);
    if (runtime.verify === undefined) return undefined;
    // Fetch the files now, so that a repair doesn't wait for them while the node is drained.
    await step.fetchFiles();
    if (!isComplete(this.#list.find(settings), settings)) return 'its files were not on record';
    step.enter('verifying');
    return runtime.verify(settings, step);
  }

  /** Awaits a command that may write to a release. If it fails, the next try installs a new one afresh. */
  async runIn(release: Release, command: Promise<void> | undefined): Promise<void> {
    try {
      await command;
    } catch (error) {
      if (this.#list.find(release)?.state === 'prepared') await this.markFailed(release);
      throw error;
    }
  }

  markFailed(release: Release): Promise<void> {
    return this.#list
      .put(release, 'tried')
      .catch((error) => this.#warn(`cannot record that ${release.version} has failed`, error));
  }

  /**
   * Makes a release that is coming back look new. Otherwise, a web server would answer
   * `If-Modified-Since` with 304, and browsers would keep the files of the undone release.
   */
  async touch(release: Release, modifiedMs: number, { signal }: StepContext): Promise<void> {
    if (await this.#state.isCurrent(release)) return;
    await this.#runtimeAt(release.location)
      .touch?.(release, modifiedMs, signal)
      .catch((error) => this.#warn('caches may not notice the change of release', error));
  }

  /** Deletes those releases that are not in use. One that fails is tried again the next time. */
  async delete(releases: readonly Release[]): Promise<void> {
    for (const release of releases) {
      try {
        const { spare } = this.#settings;
        if (spare !== undefined && isSameRelease(spare, release)) continue;
        if (await this.#state.isCurrent(release)) continue;
        const kept = this.#list.all.filter((other) => !isSameRelease(other, release));
        await this.#runtimeAt(release.location).delete(release, kept);
        await this.#list.drop(release);
      } catch (error) {
        this.#warn(`cannot delete the release ${release.version}`, error);
      }
    }
  }

  #warn(what: string, error: unknown): void {
    this.#context.log.warn(`${this.#context.name}: ${what}: ${reasonOf(error)}`);
  }
}
