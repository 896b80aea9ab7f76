// Helpers shared by the kinds of app that are installed from files.

import { z } from '@tserf/agent/plugin';
import {
  type FileChange,
  type Files,
  manifestOf,
  type Spec,
  sha256Schema,
  type Version,
} from '@tserf/rollout';
import { versionProblem } from './options.js';
import type { Release } from './release-list.js';

const contentSchema = z.strictObject({ manifest: sha256Schema });

/** Returns why a spec is not a valid file-based release. */
export function specProblem({ resource, version, content }: Spec): string | undefined {
  if (!contentSchema.safeParse(content).success)
    return `${resource} is installed from files, but the spec has none`;
  return versionProblem(version);
}

/**
 * Returns the reason why a version cannot be reused for different files, or undefined if it can.
 * Reuse is allowed only if the existing release is not running and has never been healthy.
 */
export function reuseProblem(
  spec: Spec,
  known: Release,
  running: string | undefined,
): string | undefined {
  const isReplaceable = known.state !== 'good' && running !== spec.version;
  if (isReplaceable || manifestOf(known) === manifestOf(spec)) return undefined;
  return `${spec.version} already exists on this node with different content: choose a new version (tserf deploy ${spec.resource} VERSION SOURCE)`;
}

/** Whether the `known` release is fully installed and has the same files as `desired`. */
export function isComplete(known: Release | undefined, desired: Version): boolean {
  if (known === undefined || known.state === 'installing') return false;
  return manifestOf(known) === manifestOf(desired);
}

/**
 * Lists the file changes for a dry run. If this node no longer has the previous manifest, all files
 * count as added.
 */
export async function changesSince(
  files: Files,
  previous: string | undefined,
): Promise<readonly FileChange[]> {
  return (await files.changesSince(previous)) ?? (await files.changesSince(undefined)) ?? [];
}

/**
 * Formats findings as `the release is damaged: app.js was changed, and 2 more`. Undefined if there
 * are none.
 */
export function describeDamage(
  findings: readonly string[],
  count = findings.length,
): string | undefined {
  if (count === 0) return undefined;
  const named = findings.slice(0, 3);
  const more = count > named.length ? [`and ${count - named.length} more`] : [];
  return `the release is damaged: ${[...named, ...more].join(', ')}`;
}
