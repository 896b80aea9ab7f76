// The decisions of an app's life cycle, as pure functions.

import { manifestOf, type Version, type VersionSpec } from '@tserf/rollout';
import { definitionFile } from './names.js';
import {
  definedOptionsOf,
  filesContentSchema,
  imageContentSchema,
  isSameVersion,
  type Location,
  type Release,
  runtimeOptions,
} from './release.js';
import type { ListedRelease } from './release-list.js';

/** Returns why a version's content cannot be installed at a location. */
export function contentProblem(
  app: string,
  { content }: Version,
  { runtime }: Location,
): string | undefined {
  const schema = runtime === 'container' ? imageContentSchema : filesContentSchema;
  if (schema.safeParse(content).success) return undefined;
  return runtime === 'container'
    ? `${app} runs in a container, so it takes an image tag instead of files`
    : `${app} is installed from files, but the spec has none`;
}

/** The hooks of an app with `dir` run as the agent, so they must never come from a release. */
export function ignoredDefinition(release: Release): string | undefined {
  if (release.location.runtime === 'systemd' || definedOptionsOf(release) === undefined)
    return undefined;
  return `${definitionFile} has no effect, because the app has 'dir' on this node`;
}

/** An app that tserf runs must be removed before another runtime can take its place. */
export function runtimeProblem(app: string, active: Location, next: Location): string | undefined {
  if (active.runtime === 'hooks' || active.runtime === next.runtime) return undefined;
  return `${app} was started with '${runtimeOptions[active.runtime]}', and now has '${runtimeOptions[next.runtime]}': run "tserf deploy remove ${app}", and deploy it again`;
}

/**
 * Returns the reason why a version cannot be reused for different files, or undefined if it can.
 * Reuse is allowed only if the existing release is not running and has never been healthy.
 */
export function reuseProblem(
  spec: VersionSpec,
  releases: readonly ListedRelease[],
  current: string | undefined,
): string | undefined {
  const isTaken = releases
    .filter(
      ({ version, state }) => version === spec.version && (state === 'good' || version === current),
    )
    .some((release) => manifestOf(release) !== undefined && !isSameVersion(release, spec));
  if (!isTaken) return undefined;
  return `${spec.version} already exists on this node with different content: choose a new version (tserf deploy ${spec.resource} VERSION SOURCE)`;
}

/** Whether the `known` release is fully installed and has the same content as `desired`. */
export function isComplete(known: ListedRelease | undefined, desired: Version): boolean {
  return known !== undefined && known.state !== 'installing' && isSameVersion(known, desired);
}

interface ReleaseFacts {
  readonly known: ListedRelease | undefined;
  readonly exists: boolean;
  readonly isCurrent: boolean;
  readonly hasBuild: boolean;
}

/** Decides what preparing a version involves. */
export function preparationFor(
  desired: Version,
  { known, exists, isCurrent, hasBuild }: ReleaseFacts,
): 'install' | 'repair' | 'verify' {
  // A release that is in use is repaired later, once the node is drained.
  if (exists && isCurrent) return 'verify';
  if (!exists || !isComplete(known, desired)) return 'install';
  if (known?.state === 'good') return 'repair';
  // Start over if commands have run in a release that has never been healthy, because they may have
  // been fixed since.
  return known?.state === 'prepared' && !hasBuild ? 'repair' : 'install';
}

/** Such a release is kept for inspection until the next one is installed. */
export function hasFailed({ state }: ListedRelease): boolean {
  return state !== 'good' && state !== 'found';
}

/** Whether the app may have run in a release. */
export function hasBeenUsed({ state }: ListedRelease): boolean {
  return state !== 'installing' && state !== 'prepared';
}

/** Returns the oldest releases beyond `keep` that no spec needs, not counting failed ones. */
export function expiredReleases(
  releases: readonly ListedRelease[],
  specs: readonly Version[],
  keep: number,
): ListedRelease[] {
  const counted = releases.filter((release) => !hasFailed(release));
  // The content of a release that was found on disk may be unknown.
  const isNeeded = (release: ListedRelease) =>
    specs.some((spec) =>
      release.state === 'found' ? spec.version === release.version : isSameVersion(spec, release),
    );
  return counted
    .filter((release) => !isNeeded(release))
    .slice(0, Math.max(0, counted.length - keep));
}
