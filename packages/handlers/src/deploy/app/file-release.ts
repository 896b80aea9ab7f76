// Helpers shared by the runtimes that install files.

import type { FileChange, Files } from '@tserf/rollout';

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
