import { isDeepStrictEqual } from 'node:util';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { nearestWord } from '@tserf/core/internal';
import type { z } from 'zod';
import { kindOf, typeText } from './issue-text.js';
import { valueAt } from './layers.js';

interface OptionProblem {
  readonly message: string;
  readonly path: readonly string[];
}

/** Words the issues that a schema has found in `given` for the author of a file. */
export function optionProblems(
  issues: readonly StandardSchemaV1.Issue[],
  schema: object,
  given: unknown,
): OptionProblem[] {
  const { shape = {} } = schema as { readonly shape?: object };
  const absent = Object.keys(shape).filter((key) => !Object.hasOwn(Object(given), key));
  const others = issues
    .filter((issue) => !isUnknownKey(issue))
    .map((issue) => ({ message: textOf(issue, given), path: pathOf(issue) }));
  const missing = others
    .map(({ path }) => path)
    .filter((path) => valueAt(given, path) === undefined);
  /**
   * Returns the keys that are absent from an object. For nested objects, only required keys can be
   * found, by using the issues that report them as missing.
   */
  const absentIn = (parent: readonly string[]) =>
    parent.length === 0
      ? absent
      : missing
          .filter((path) => isDeepStrictEqual(path.slice(0, -1), parent))
          .flatMap((path) => path.slice(-1));
  const misspelled: string[][] = [];
  // Zod reports unknown keys at the object that contains them.
  const unknown = issues.filter(isUnknownKey).flatMap((issue) =>
    issue.keys.map(String).map((key) => {
      const path = pathOf(issue);
      const meant = nearestWord(key, absentIn(path));
      if (meant !== undefined) misspelled.push([...path, meant]);
      const hint = meant === undefined ? '' : `, did you mean '${meant}'?`;
      return { message: `unknown key${hint}`, path: [...path, key] };
    }),
  );
  // A misspelled required option is also reported as missing. Keep only the more helpful error
  // about the spelling.
  const isMisspelled = (path: readonly string[]) =>
    misspelled.some((meant) => isDeepStrictEqual(path.slice(0, meant.length), meant));
  return [...unknown, ...others.filter(({ path }) => !isMisspelled(path))];
}

/** Rewrites Zod's type errors, which are aimed at programmers. Other messages are kept. */
function textOf(issue: StandardSchemaV1.Issue, given: unknown): string {
  const { issues: [aboutKey] = [] } = issue as Partial<z.core.$ZodIssueInvalidKey>;
  if (aboutKey !== undefined) return aboutKey.message;
  const { code, errors = [] } = issue as Partial<z.core.$ZodIssueInvalidUnion>;
  const isAboutType = ['invalid_type', 'invalid_union'].includes(code ?? '');
  if (!isAboutType || !/^(Invalid input|an? )/.test(issue.message)) return issue.message;
  // If the value has the type of one variant, report that variant's error.
  const [meant] = errors.find((form) => form.every((each) => each.code !== 'invalid_type')) ?? [];
  if (meant !== undefined) return meant.message;
  const value = valueAt(given, pathOf(issue));
  return typeText(issue as z.core.$ZodIssue, value === undefined ? undefined : kindOf(value));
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
