// Helpers shared by the runtimes that install files.

import { isDeepStrictEqual } from 'node:util';
import { reasonOf, tserfVersion } from '@tserf/agent/experimental';
import { firstItems } from '@tserf/agent/job';
import { TserfError } from '@tserf/agent/plugin';
import {
  type FileChange,
  type Files,
  type StepContext,
  StepError,
  type Version,
} from '@tserf/rollout';
import { type Definition, definitionLimitBytes, parseDefinition } from './definition.js';
import { definitionFile } from './names.js';
import { definedOptionsOf } from './release.js';

/** Reads a version's definition from the agent's own copy of the signed files. */
export async function fetchDefinition(
  version: Version,
  step: StepContext,
): Promise<Definition | undefined> {
  const files = await step.fetchFiles();
  const bytes = await files.readFile(definitionFile, definitionLimitBytes);
  const definition = bytes && (await parseDefinition(bytes, 'stored').catch(blameVersion));
  if (isDeepStrictEqual(definition && Object.keys(definition), definedOptionsOf(version)))
    return definition;
  throw new StepError(
    `the spec does not match the release's ${definitionFile}: send the files with "tserf deploy"`,
  );
}

/** The command has validated the definition, so its version of tserf must know more than this one. */
function blameVersion(cause: unknown): never {
  const problem = `tserf ${tserfVersion()} on this node cannot read the release's ${definitionFile}`;
  throw new TserfError('INVALID', `${problem}: ${reasonOf(cause)}`, { cause });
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
  return `the release is damaged: ${firstItems(findings, 3, count).join(', ')}`;
}

/**
 * Returns a script that sets the modification time of the files in its working directory, without
 * following links. Python sources are left alone, because their bytecode would become invalid.
 */
export function touchScript(modifiedMs: number): string {
  const digits = new Date(modifiedMs).toISOString().replace(/\D/g, '');
  const time = `${digits.slice(0, 12)}.${digits.slice(12, 14)}`;
  return `TZ=UTC0 find . -type f ! -name '*.py' -exec touch -c -m -t ${time} {} +`;
}
