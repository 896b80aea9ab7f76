import type { StandardSchemaV1 } from '@standard-schema/spec';
import { type Provenance, printable } from '@tserf/core/internal';
import { asWritten, dataOf } from '../config/as-written.js';
import { aboutKey } from '../config/issue-text.js';
import { optionProblems } from '../config/option-problems.js';
import { placeText } from '../config/origin.js';
import { literalsIn, parseReference } from '../config/references.js';
import {
  locate,
  type Problem,
  SourceSyntaxError,
  type SourceValue,
} from '../config/source-tree.js';
import { TserfError } from '../system/tserf-error.js';

const shownLimit = 20;

/** Finding misspelled keys takes quadratic time, and the file may be hostile. */
const examinedLimit = 50;

/**
 * Parses a plugin's own YAML file by the rules of the agent's configuration, and validates it. It
 * resolves no references, and rejects a value that is one.
 *
 * @param name The name of the file in errors.
 * @param origin A `stored` file was accepted earlier, so it may have garbled or invisible characters.
 * @returns The data as it is written, which is valid input for the schema and can be stored as JSON.
 * @throws {TserfError} With the code `INVALID`, and a line such as `app.yaml:3:1: …` per problem.
 */
export async function parseOptionsFile(
  name: string,
  text: string,
  schema: StandardSchemaV1,
  origin: Provenance = 'submitted',
): Promise<unknown> {
  const root = await syntaxTreeOf(name, text, origin);
  // The file's author must not read the agent's environment or files.
  const references = literalsIn(root)
    .filter(({ text }) => parseReference(text) !== undefined)
    .map(({ at, text }) => ({
      at,
      text: `${text}: only an agent's configuration can have references`,
    }));
  if (references.length > 0) throw invalidFile(name, references);
  const data = asWritten(schema, dataOf(root, 'values'), dataOf(root, 'texts')) ?? {};
  const { issues } = await schema['~standard'].validate(data);
  if (issues === undefined) return data;
  const examined = issues.slice(0, examinedLimit);
  const problems = optionProblems(examined, schema, data).map(({ path, message }) => ({
    at: locate(path, root).keyAt,
    text: path.length === 0 ? `the file ${message}` : aboutKey(path.join('.'), message),
  }));
  throw invalidFile(name, problems, issues.length - examined.length);
}

async function syntaxTreeOf(name: string, text: string, origin: Provenance): Promise<SourceValue> {
  // Loaded on demand, because most plugins read no YAML.
  const { readSource } = await import('../config/yaml-source.js');
  try {
    return readSource(text, { isYaml: true, origin });
  } catch (error) {
    if (!(error instanceof SourceSyntaxError)) throw error;
    throw invalidFile(name, [{ at: error.at, text: error.message }]);
  }
}

function invalidFile(name: string, problems: readonly Problem[], unexamined = 0): TserfError {
  const lines = problems
    .toSorted(({ at: one }, { at: other }) => one.line - other.line || one.column - other.column)
    .map(({ at, text }) => printable(`${placeText(name, at)}: ${text}`));
  const more = lines.splice(shownLimit).length + unexamined;
  return new TserfError(
    'INVALID',
    [...lines, ...(more > 0 ? [`and ${more} more`] : [])].join('\n'),
  );
}
