import type { z } from 'zod';
import { namingReferences } from './hide-values.js';
import { aboutKey, expectation, kindOf, typeText } from './issue-text.js';
import type { Setting } from './setting.js';
import { locate, type Problem, type SourceValue } from './source-tree.js';

export interface IssueContext {
  readonly root: SourceValue;
  readonly isYaml: boolean;
  /** The known keys of the object at a path. */
  keysAt(path: Path): readonly string[];
  /**
   * Returns the hint to append to "is not a known key", which suggests a similar key or says where
   * this key belongs. `parent` is the object that contains the key.
   */
  hintFor(path: Path, parent: SourceValue | undefined): string;
  settingOf(key: string): Setting | undefined;
}

type Issue = z.core.$ZodIssue;
type Path = readonly (string | number)[];

/**
 * Describes a schema issue for the file's author: the key, the expected value and the actual value.
 */
export function describeIssue(issue: Issue, context: IssueContext, above: Path = []): Problem[] {
  const path = [...above, ...(issue.path as Path)];
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => unknownKey([...path, key], context));
  }
  if (issue.code === 'invalid_union') {
    // An error inside one variant is more helpful than saying that no variant matches.
    const meant = issue.errors.find((issues) => issues.every(({ path }) => path.length > 0));
    if (meant !== undefined) return meant.flatMap((inner) => describeIssue(inner, context, path));
  }
  const { at, found } = locate(path, context.root);
  return [{ at, text: namingReferences(wording(issue, path, found, context), found) }];
}

function unknownKey(path: Path, context: IssueContext): Problem {
  const { root, keysAt, hintFor } = context;
  const key = String(path.at(-1));
  const known = keysAt(path.slice(0, -1));
  const { keyAt } = locate(path, root);
  const repeated = known.find((name) => name.toLowerCase() === key.toLowerCase());
  if (repeated !== undefined) {
    return { at: keyAt, text: `'${pathText(path, context)}' sets '${repeated}' a second time` };
  }
  const hint = hintFor(path, locate(path.slice(0, -1), root).found);
  return { at: keyAt, text: `'${pathText(path, context)}' is not a known key${hint}` };
}

function wording(
  issue: Issue,
  path: Path,
  found: SourceValue | undefined,
  context: IssueContext,
): string {
  const { isYaml, settingOf } = context;
  const name = pathText(path, context);
  if (issue.code === 'custom') return aboutKey(name, issue.message);
  if (issue.code === 'too_big' || issue.code === 'too_small') return range(issue, name);
  if (found === undefined) return aboutKey(name, typeText(issue, undefined));
  const isSecret = settingOf(String(path[0]))?.isSecret === true;
  // YAML parses `[::1]` as a list and `echo a: b` as an object.
  const isCollection = found.type === 'list' || found.type === 'map';
  const remedy =
    isYaml && isCollection && expectation(issue) === 'a string' ? ' (put it in quotes)' : '';
  const shown = isSecret ? kindOfSource(found) : nameOf(found);
  return aboutKey(name, typeText(issue, shown)) + remedy;
}

function range(issue: Extract<Issue, { code: 'too_big' | 'too_small' }>, name: string): string {
  // The schema provides a custom message.
  if (!issue.message.startsWith('Too ')) return `'${name}' ${issue.message}`;
  const [bound, words] =
    issue.code === 'too_big' ? [issue.maximum, 'at most'] : [issue.minimum, 'at least'];
  if (!Number.isSafeInteger(Number(bound)) || Math.abs(Number(bound)) === Number.MAX_SAFE_INTEGER)
    return `'${name}' is out of range`;
  return `'${name}' must be ${words} ${bound}`;
}

function kindOfSource(value: SourceValue): string {
  if (value.type === 'scalar') return kindOf(value.value);
  return value.type === 'list' ? 'a list' : 'an object';
}

export function nameOf(value: SourceValue): string {
  const type = value.type === 'scalar' ? typeof value.value : undefined;
  if (value.type !== 'scalar' || (type !== 'number' && type !== 'boolean'))
    return kindOfSource(value);
  return type === 'number' ? `the number ${value.source}` : value.source;
}

/**
 * Formats a path as Serf does (`start_join[0]`, `tags[role]`), with dots for nested keys
 * (`handlers[0].on`).
 */
function pathText(path: Path, { settingOf }: IssueContext): string {
  return path
    .map((step, index) => {
      if (index === 0) return String(step);
      const isTag = settingOf(path.slice(0, index).join('.'))?.type === 'tags';
      return typeof step === 'number' || isTag ? `[${step}]` : `.${step}`;
    })
    .join('');
}
