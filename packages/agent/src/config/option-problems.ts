import { isDeepStrictEqual } from 'node:util';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { nearestWord } from '@tserf/core/internal';
import type { z } from 'zod';
import { kindOf, typeText } from './issue-text.js';
import { valueAt } from './layers.js';
import { formsIn, formsOf } from './schema-shape.js';

interface OptionProblem {
  readonly message: string;
  readonly path: readonly string[];
  /** Set for an unknown key or a wrong type, as opposed to an invalid value. */
  readonly code?: 'BAD_FILE';
}

/** Words the issues that a schema has found in `given` for the author of a file. */
export function optionProblems(
  issues: readonly StandardSchemaV1.Issue[],
  schema: object,
  given: unknown,
): OptionProblem[] {
  const others = issues
    .filter((issue) => !isUnknownKey(issue))
    .map((issue) => ({ ...wordingOf(issue, given), path: pathOf(issue) }));
  const absentIn = (path: readonly string[]) =>
    keysAt(schema, path).filter((key) => valueAt(given, [...path, key]) === undefined);
  const misspelled: string[][] = [];
  // Zod reports unknown keys at the object that contains them.
  const unknown = issues.filter(isUnknownKey).flatMap((issue) =>
    issue.keys.map(String).map((key): OptionProblem => {
      const path = pathOf(issue);
      const meant = nearestWord(key, absentIn(path));
      if (meant !== undefined) misspelled.push([...path, meant]);
      const hint = meant === undefined ? '' : `, did you mean '${meant}'?`;
      return { message: `unknown key${hint}`, path: [...path, key], code: 'BAD_FILE' };
    }),
  );
  // A misspelled required option is also reported as missing. Keep only the more helpful error
  // about the spelling.
  const isMisspelled = (path: readonly string[]) =>
    misspelled.some((meant) => isDeepStrictEqual(path.slice(0, meant.length), meant));
  return [...unknown, ...others.filter(({ path }) => !isMisspelled(path))];
}

/** Returns the keys that a Zod schema allows in the object at `path`. */
function keysAt(schema: object, path: readonly string[]): string[] {
  return path.reduce(formsIn, formsOf(schema)).flatMap(({ shape = {} }) => Object.keys(shape));
}

/** Rewrites Zod's type errors, which are aimed at programmers. Other messages are kept. */
function wordingOf(issue: StandardSchemaV1.Issue, given: unknown): Omit<OptionProblem, 'path'> {
  const { issues: [aboutKey] = [] } = issue as Partial<z.core.$ZodIssueInvalidKey>;
  if (aboutKey !== undefined) return { message: aboutKey.message, code: 'BAD_FILE' };
  const { code } = issue as Partial<z.core.$ZodIssue>;
  const { errors = [] } = issue as Partial<z.core.$ZodIssueInvalidUnion>;
  const isAboutType = ['invalid_type', 'invalid_union'].includes(code ?? '');
  const { message } = issue;
  if (!isAboutType || !/^(Invalid input|an? )/.test(message))
    return code === 'invalid_type' ? { message, code: 'BAD_FILE' } : { message };
  // If the value has the type of one variant, report that variant's error.
  const [meant] = errors.find((form) => form.every((each) => each.code !== 'invalid_type')) ?? [];
  if (meant !== undefined) return { message: meant.message };
  const value = valueAt(given, pathOf(issue));
  const found = value === undefined ? undefined : kindOf(value);
  return { message: typeText(issue as z.core.$ZodIssue, found), code: 'BAD_FILE' };
}

function isUnknownKey(
  issue: StandardSchemaV1.Issue,
): issue is StandardSchemaV1.Issue & { readonly keys: readonly unknown[] } {
  const { code, keys } = issue as { readonly code?: unknown; readonly keys?: unknown };
  return code === 'unrecognized_keys' && Array.isArray(keys);
}

function pathOf({ path = [] }: StandardSchemaV1.Issue): string[] {
  return path.map((step) => String(typeof step === 'object' ? step.key : step));
}
