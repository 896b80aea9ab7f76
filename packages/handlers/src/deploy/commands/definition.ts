import { posix } from 'node:path';
import { TextError } from '@tserf/agent/experimental';
import { TserfError, z } from '@tserf/agent/plugin';
import { CommandError, defineCommand, printLine } from '@tserf/command';
import type { FileSet } from '@tserf/rollout/commands';
import type { Content } from '@tserf/rollout/protocol';
import {
  definableOptions,
  definitionLimitBytes,
  missingInputText,
  parseDefinition,
} from '../app/definition.js';
import { definitionFile } from '../app/names.js';
import { layerShape } from '../app/options.js';
import { isWithin } from '../app/shared-dirs.js';

export const schemaCommand = defineCommand({
  usage: 'deploy schema [options]',
  description: `Prints the JSON Schema of ${definitionFile}, the file that defines an app in its repository. Editors use it for completion, documentation and validation.`,
  flags: {},
  examples: [
    [
      'tserf deploy schema > .tserf-schema.json',
      `Then add "# yaml-language-server: $schema=.tserf-schema.json" at the top of ${definitionFile}.`,
    ],
  ],
  async run({ io }) {
    const fields = Object.entries(layerShape).filter(([key]) => definableOptions.includes(key));
    const schema = z.strictObject(Object.fromEntries(fields)).meta({ title: definitionFile });
    printLine(
      io.stdout,
      JSON.stringify(z.toJSONSchema(schema, { io: 'input', target: 'draft-7' }), undefined, 2),
    );
    return 0;
  },
});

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
  const definition = await parseDefinition(bytes).catch((error) => {
    if (error instanceof TextError) throw refusal(`${definitionFile}: ${error.message}`);
    if (!(error instanceof TserfError)) throw error;
    throw refusal(`${error.message}\n(The file can have ${definableOptions.join(', ')}.)`);
  });
  const inputs = layerShape.install.safeParse(definition['install']).data?.inputs ?? [];
  const missing = inputs.filter((input) => !entries.some(({ path }) => path === input));
  const problems = [...missing.map(missingInputText), ...linkProblems(files, inputs)];
  if (problems.length > 0) throw refusal(problems.join('\n'));
  return { defines: Object.keys(definition) };
}

/** Describes the links that would dangle during `install`, which might silently ignore them. */
function linkProblems({ contents: { entries } }: FileSet, inputs: readonly string[]): string[] {
  return entries.flatMap((entry) => {
    if (entry.type !== 'link' || !isWithin(entry.path, inputs) || posix.isAbsolute(entry.target))
      return [];
    const target = posix.join(posix.dirname(entry.path), entry.target, '.');
    if (isWithin(target, inputs) || !entries.some(({ path }) => path === target)) return [];
    return `'install' has the input ${entry.path}, which is a link to ${target} (add that to 'inputs' too)`;
  });
}

function refusal(problems: string): CommandError {
  return new CommandError(
    `nothing was sent, because the app's definition is invalid:\n${problems.replace(/^/gm, '  ')}`,
  );
}
