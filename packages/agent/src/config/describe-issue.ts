import { nearestWord } from '@tserf/core/internal';
import type { z } from 'zod';
import { settingRows, settingsByKey } from '../main/config/agent-config.js';
import { aboutKey, expectation, kindOf, typeText } from './issue-text.js';
import { flagOf } from './setting.js';
import { childOf, type Position, type SourceValue } from './source-tree.js';

/** What is wrong in a file, and where. */
export interface Problem {
  readonly at: Position;
  readonly text: string;
}

export interface IssueContext {
  readonly root: SourceValue;
  readonly isYaml: boolean;
  /** The known keys of the object at a path. */
  keysAt(path: Path): readonly string[];
}

type Issue = z.core.$ZodIssue;
type Path = readonly (string | number)[];

/** Describes an issue of the schema for the author of the file: the key, what was expected, and what the file has. */
export function describeIssue(issue: Issue, context: IssueContext, above: Path = []): Problem[] {
  const path = [...above, ...(issue.path as Path)];
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => unknownKey([...path, key], context));
  }
  if (issue.code === 'invalid_union') {
    // A mistake inside one of the forms says more than that no form fits.
    const meant = issue.errors.find((issues) => issues.every(({ path }) => path.length > 0));
    if (meant !== undefined) return meant.flatMap((inner) => describeIssue(inner, context, path));
  }
  const { at, found } = look(path, context.root);
  return [{ at, text: wording(issue, path, found, context.isYaml) }];
}

function unknownKey(path: Path, { root, keysAt }: IssueContext): Problem {
  const key = String(path.at(-1));
  const known = keysAt(path.slice(0, -1));
  const { keyAt } = look(path, root);
  const repeated = known.find((name) => name.toLowerCase() === key.toLowerCase());
  if (repeated !== undefined) {
    return { at: keyAt, text: `'${pathText(path)}' sets '${repeated}' a second time` };
  }
  const meant = nearestKey(key, known);
  const isOfPlugin =
    path[0] === 'handlers' &&
    path.length === 3 &&
    childOf(look(path.slice(0, 2), root).found, 'use');
  const otherwise = isOfPlugin ? " (options of a plugin belong under 'with')" : '';
  const hint = meant === undefined ? otherwise : `, did you mean '${meant}'?`;
  return { at: keyAt, text: `'${pathText(path)}' is not a known key${hint}` };
}

function wording(
  issue: Issue,
  path: Path,
  found: SourceValue | undefined,
  isYaml: boolean,
): string {
  const name = pathText(path);
  if (issue.code === 'custom') return aboutKey(name, issue.message);
  if (issue.code === 'too_big' || issue.code === 'too_small') return range(issue, name);
  if (found === undefined) return aboutKey(name, typeText(issue, undefined));
  const isSecret = settingsByKey.get(String(path[0]))?.isSecret === true;
  // `[::1]` is a list for YAML, and `echo a: b` an object.
  const isCollection = found.type === 'list' || found.type === 'map';
  const remedy =
    isYaml && isCollection && expectation(issue) === 'a string' ? ' (put it in quotes)' : '';
  const shown = isSecret ? kindOfSource(found) : nameOf(found);
  return aboutKey(name, typeText(issue, shown)) + remedy;
}

function range(issue: Extract<Issue, { code: 'too_big' | 'too_small' }>, name: string): string {
  // The schema has a message of its own.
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

/** As Serf writes a place inside a value: `start_join[0]`, `tags[role]`; and `handlers[0].on`. */
function pathText(path: Path): string {
  return path
    .map((step, index) => {
      if (index === 0) return String(step);
      return typeof step === 'number' || path[index - 1] === 'tags' ? `[${step}]` : `.${step}`;
    })
    .join('');
}

/** Finds the value at a path, or the nearest value above it, and the place of its key. */
function look(path: Path, root: SourceValue) {
  let found: SourceValue | undefined = root;
  let { at } = root;
  let keyAt = at;
  for (const step of path) {
    const next = childOf(found, String(step));
    keyAt = next?.keyAt ?? keyAt;
    found = next?.value;
    at = found?.at ?? at;
  }
  return { found, at, keyAt };
}

/** People who know a flag may write its name as a key. */
const keyOfFlag: ReadonlyMap<string, string> = new Map([
  ...settingRows.map(([key, setting]) => [normal(flagOf(setting) ?? key), key] as const),
  ['name', 'node_name'],
  ['leave_on_interrupt', 'skip_leave_on_interrupt'],
]);

/** Finds the known key that was probably meant; undefined if no key is similar. */
export function nearestKey(key: string, known: readonly string[]): string | undefined {
  const word = normal(key);
  const ofFlag = keyOfFlag.get(word)?.split('.')[0];
  if (ofFlag !== undefined && known.includes(ofFlag)) return ofFlag;
  return nearestWord(word, known);
}

function normal(word: string): string {
  return word.toLowerCase().replaceAll(/[-. ]/g, '_');
}
