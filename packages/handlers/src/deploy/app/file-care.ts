import { reasonOf } from '@tserf/agent/experimental';
import type { StepContext } from '@tserf/rollout';
import type { AppContext } from './app.js';
import type { AppParts, AppState } from './app-state.js';
import { everyone, privacyRemark, readersOf, restoredReaders, undecidedText } from './readers.js';
import type { Release } from './release.js';
import { hasBeenUsed } from './release-rules.js';
import type { Settings } from './settings.js';
import { leftBehindRemark, leftFilesWarning } from './written-files.js';

/** A signal that never aborts, for work that belongs to no step. */
const noSignal = new AbortController().signal;

/** Looks after who can read an app's releases, and after the files that it has written into them. */
export class FileCare {
  readonly #context: AppContext;
  readonly #parts: AppParts;
  readonly #state: AppState;
  /** The readers that all kept releases have been given. */
  #settledReaders: string | undefined;

  constructor(context: AppContext, parts: AppParts, state: AppState) {
    this.#context = context;
    this.#parts = parts;
    this.#state = state;
  }

  /** Gives a release its readers, before a command or the app runs in it with these settings. */
  async protect(settings: Settings, { signal }: StepContext): Promise<void> {
    const readers = readersOf(settings);
    if (readers !== undefined) await this.#filesOf(settings)?.setReaders(settings, readers, signal);
  }

  /** Undoes what `protect` has done for a change. Never rejects. */
  async restoreReaders(kept: Settings, undone: Settings, signal: AbortSignal): Promise<void> {
    const readers = restoredReaders(kept, undone);
    if (readers === undefined) return;
    this.#settledReaders = undefined;
    await this.#filesOf(kept)
      ?.setReaders(kept, readers, signal)
      .catch((error) => this.#warn(`cannot restore the readers of ${kept.version}`, error));
  }

  /** Tells the operator what a change to these settings means for the app's files. Never rejects. */
  async announce(next: Settings, { remark, signal }: StepContext): Promise<void> {
    const { settings } = this.#parts;
    const { active } = settings;
    const privacy = this.#filesOf(next) && privacyRemark(next, active);
    if (privacy !== undefined) remark?.(privacy);
    if (active === undefined || active.version === next.version) return;
    const written = await this.#filesOf(active)
      ?.written(active, settings.optionsOf(next).discard, signal)
      .catch((error) => this.#warn(`cannot look for its files in ${active.version}`, error));
    if (written && written.count > 0) remark?.(leftBehindRemark(active.version, written));
  }

  /** Brings the kept releases in line with the active one, and measures what they hold. */
  async settle(): Promise<void> {
    const { list, settings } = this.#parts;
    const readers = settings.active && readersOf(settings.active);
    // A release is opened only when it is used, because it may have been built to be private.
    const isDue = readers !== undefined && readers !== everyone && readers !== this.#settledReaders;
    this.#settledReaders = readers;
    for (const release of list.all) {
      const files = this.#filesOf(release);
      if (files === undefined) continue;
      try {
        if (await this.#state.isCurrent(release)) await list.setWritten(release, undefined);
        else {
          if (isDue) await files.setReaders(release, readers, noSignal);
          // The operator may have moved the files since they were counted.
          if (release.written?.count === 0 || !hasBeenUsed(release)) continue;
          const { count, bytes } = await files.written(release, settings.options.discard, noSignal);
          await list.setWritten(release, { count, bytes });
        }
      } catch (error) {
        this.#settledReaders = undefined;
        this.#warn(`cannot look after the release ${release.version}`, error);
      }
    }
  }

  /**
   * Asks the operator to choose the readers of an app that is public in spite of its secrets. Besides
   * an `undecided` one, that is an app whose first start with secrets was undone.
   */
  undecidedReaders(): string | undefined {
    const { active, options } = this.#parts.settings;
    if (active === undefined || this.#filesOf(active) === undefined) return undefined;
    if ((readersOf(active) ?? options.readable_by) !== undefined) return undefined;
    return Object.keys(active.secrets).length > 0 ? undecidedText(this.#context.name) : undefined;
  }

  /** Describes the files that the app has written into releases that it no longer runs. */
  async leftFiles(): Promise<string | undefined> {
    const { list } = this.#parts;
    const inReleases = (list.problem === undefined ? list.all : []).flatMap((release) => {
      const dir = this.#filesOf(release)?.writtenDirOf(release);
      return dir && release.written?.count ? { dir, bytes: release.written.bytes } : [];
    });
    const setAside = (await this.#state.runtime.files?.setAside()) ?? [];
    return leftFilesWarning([...setAside, ...inReleases]);
  }

  #filesOf({ location }: Release) {
    return this.#parts.runtimeAt(location).files;
  }

  #warn(what: string, error: unknown): void {
    this.#context.log.warn(`${this.#context.name}: ${what}: ${reasonOf(error)}`);
  }
}
