// What the apps that are installed from files have in common.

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

/** Why a spec does not describe a release from files. */
export function specProblem({ resource, version, content }: Spec): string | undefined {
  if (!contentSchema.safeParse(content).success)
    return `${resource} is installed from files, and the spec has none`;
  return versionProblem(version);
}

/** A version stands for one content. Only that of a release that has never been healthy can be reused. */
export function reuseProblem(
  spec: Spec,
  known: Release,
  running: string | undefined,
): string | undefined {
  const isReplaceable = known.state !== 'good' && running !== spec.version;
  if (isReplaceable || manifestOf(known) === manifestOf(spec)) return undefined;
  return `${spec.version} is here with other content: choose a new version (tserf deploy ${spec.resource} VERSION SOURCE)`;
}

/** Whether the list has this version with these files, and its installation has finished. */
export function isComplete(known: Release | undefined, wanted: Version): boolean {
  if (known === undefined || known.state === 'installing') return false;
  return manifestOf(known) === manifestOf(wanted);
}

/** For a dry run. If this node no longer has the previous manifest, all files count as added. */
export async function changesSince(
  files: Files,
  previous: string | undefined,
): Promise<readonly FileChange[]> {
  return (await files.changesSince(previous)) ?? (await files.changesSince(undefined)) ?? [];
}

/** Such as `the release is damaged: app.js was changed, and 2 more`. Undefined without findings. */
export function describeDamage(
  findings: readonly string[],
  count = findings.length,
): string | undefined {
  if (count === 0) return undefined;
  const named = findings.slice(0, 3);
  const more = count > named.length ? [`and ${count - named.length} more`] : [];
  return `the release is damaged: ${[...named, ...more].join(', ')}`;
}
