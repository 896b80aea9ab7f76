import { type AcceptedSpec, type StepContext, StepError, type Version } from '@tserf/rollout';
import { combinationProblem } from './definition.js';
import { fetchDefinition } from './file-release.js';
import type { Layer } from './options.js';
import {
  isSameRelease,
  isSameVersion,
  type Location,
  locationOf,
  type Release,
} from './release.js';
import type { ReleaseList } from './release-list.js';
import type { Runtime } from './runtime.js';
import type { AppSettings, Settings } from './settings.js';

export interface AppParts {
  readonly list: ReleaseList;
  readonly settings: AppSettings;
  /** Returns the same object for locations with the same `runtimeKey`. */
  runtimeAt(location: Location): Runtime;
}

/** Says what an app runs on this node, and what a spec would make it run. It changes nothing. */
export class AppState {
  readonly #entry: Layer;
  /** Where new releases are installed. */
  readonly #location: Location;
  readonly #list: ReleaseList;
  readonly #settings: AppSettings;
  readonly #runtimeAt: AppParts['runtimeAt'];

  constructor(entry: Layer, parts: AppParts) {
    this.#entry = entry;
    this.#location = locationOf(entry);
    this.#list = parts.list;
    this.#settings = parts.settings;
    this.#runtimeAt = parts.runtimeAt;
  }

  /** Returns the settings that applying a spec leads to. */
  async desired(spec: AcceptedSpec, step: StepContext): Promise<Settings> {
    const release = await this.#defined(await this.releaseFor(spec), step);
    const isSupervised = release.location.runtime === 'systemd';
    const problem = isSupervised ? combinationProblem(this.#entry, release.definition) : undefined;
    if (problem !== undefined) throw new StepError(problem);
    if (release.location.runtime !== 'container') await this.#settings.inheritPrivacy();
    return this.#settings.desired(release);
  }

  /** Returns the settings that a rollback to a spec leads to. */
  async lastHealthy(spec: AcceptedSpec, step: StepContext): Promise<Settings> {
    return this.#settings.lastHealthy(
      await this.#defined({ ...spec, location: this.#location }, step),
    );
  }

  /** Returns the record of a release, which has its definition. */
  recorded(release: Release): Release | undefined {
    return [this.#list.find(release), ...this.#settings.recorded].find(
      (each) => each && isSameRelease(each, release) && isSameVersion(each, release),
    );
  }

  /** Adds a release's definition. One that is on record needs no files, so a rollback never waits. */
  async #defined(release: Release, step: StepContext): Promise<Release> {
    if (release.location.runtime !== 'systemd') return release;
    const known = this.recorded(release);
    return {
      ...release,
      definition: known ? known.definition : await fetchDefinition(release, step),
    };
  }

  /**
   * Returns the release that applying a spec leads to. Files can be installed anywhere, but a kept
   * image may exist only under the name of the repository that it came from.
   */
  async releaseFor({ version, content }: AcceptedSpec): Promise<Release> {
    const release = { version, content, location: this.#location };
    if (this.#location.runtime !== 'container') return release;
    const kept = this.#list.good.findLast((each) => isSameVersion(each, release));
    const isUsable = kept !== undefined && (await this.#runtimeAt(kept.location).has(kept));
    return isUsable ? { ...release, location: kept.location } : release;
  }

  get activeLocation(): Location {
    return this.#settings.active?.location ?? this.#location;
  }

  /** The runtime that the app was last started in. */
  get runtime(): Runtime {
    return this.#runtimeAt(this.activeLocation);
  }

  isGood(release: Release): boolean {
    const known = this.#list.find(release);
    return known?.state === 'good' && isSameVersion(known, release);
  }

  /** False for a rollback, and for the restart that is part of a change of secrets. */
  async isNew(spec: Version): Promise<boolean> {
    const known = [this.#settings.active, ...this.#list.good];
    if (known.some((release) => release?.version === spec.version)) return false;
    return (await this.runtime.current())?.version !== spec.version;
  }

  async isCurrent(release: Release): Promise<boolean> {
    return (await this.#runtimeAt(release.location).current())?.is(release) ?? false;
  }

  settingsOf({
    version,
    content = {},
  }: Pick<Version, 'version'> & Partial<Version>): Promise<Settings> {
    const release = { version, content, location: this.activeLocation };
    return this.#settings.of({ ...release, definition: this.#list.find(release)?.definition });
  }

  async runningSettings(): Promise<Settings | undefined> {
    const current = await this.runtime.current();
    return current && this.settingsOf(current);
  }

  /** For an app that is empty, returns what it ran before a stop, unless that release is gone. */
  async stoppedSettings(): Promise<Settings | undefined> {
    const { active } = this.#settings;
    if (active === undefined || this.runtime.stop === undefined) return undefined;
    return (await this.runtime.has(active)) ? active : undefined;
  }

  /** What another tool has installed may have no version, but its check still needs `env`. */
  async checkedSettings(): Promise<Settings | undefined> {
    const running = await this.runningSettings();
    return (
      running ?? ((await this.runtime.isEmpty()) ? undefined : this.settingsOf({ version: '' }))
    );
  }
}
