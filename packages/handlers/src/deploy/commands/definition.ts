import { TserfError } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import type { FileSet } from '@tserf/rollout/commands';
import type { Content } from '@tserf/rollout/protocol';
import { definitionLimitBytes, parseDefinition } from '../app/definition.js';
import { definitionFile } from '../app/names.js';

/** Validates a release's definition, and returns what its spec says about it. */
export async function definitionContent(files: FileSet): Promise<Content> {
  const { entries } = files.contents;
  const entry = entries.find(({ path }) => path === definitionFile);
  if (entry === undefined) {
    const misnamed = entries.find(({ path }) => /^\.?tserf\.ya?ml$/i.test(path));
    if (misnamed !== undefined) throw refusal(`${misnamed.path} must be named ${definitionFile}`);
    return {};
  }
  if (entry.type !== 'file' || entry.size > definitionLimitBytes)
    throw refusal(
      `${definitionFile} must be a regular file of at most ${definitionLimitBytes / 1_024} KiB`,
    );
  const bytes = Buffer.concat(entry.sha256.map((hash) => files.read(hash)));
  try {
    return { defines: Object.keys(await parseDefinition(bytes)) };
  } catch (error) {
    throw error instanceof TserfError ? refusal(error.message) : error;
  }
}

function refusal(problems: string): CommandError {
  return new CommandError(
    `nothing was sent, because the app's definition is invalid:\n${problems.replace(/^/gm, '  ')}`,
  );
}
