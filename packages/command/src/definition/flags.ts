import { DurationError, goQuote, parseGoDuration } from '@tserf/core/internal';

/*
 * Flags with the syntax of Go's `flag` package, because scripts written for Serf use it: one dash or two, and `-x=v` or
 * `-x v` (protocol/command-line §1.2). Unlike in Go, flags may also follow arguments. Option parsers for Node read
 * `-node web` as a bundle of one-letter options, so this parser is our own.
 */

/** What the kinds of flags have as values. */
interface Values {
  text: string;
  choice: string;
  bool: boolean;
  integer: number;
  /** In milliseconds. */
  duration: number;
  list: readonly string[];
  pairs: readonly Pair[];
  patterns: Patterns;
}

type FlagKind = keyof Values;

export interface Flag<K extends FlagKind, D> {
  readonly kind: K;
  /** The value when the flag is not given. */
  readonly fallback: D;
  /** The placeholder for the value in the help, such as `HOST:PORT`. Completion recognises FILE, DIR and NODE. */
  readonly value: string;
  /** One sentence for the help. */
  readonly about: string;
  /** All possible values. Only a `choice` refuses others. */
  readonly choices?: readonly string[];
}

type FlagDeclaration = { [K in FlagKind]: Flag<K, Values[K] | undefined> }[FlagKind];

/** `KEY=VALUE`, split at the first `=`. The value may be empty. */
type Pair = readonly [key: string, value: string];

/** From a key to its only pattern. */
export type Patterns = Readonly<Record<string, string>>;

/** A command's flags, by name without dashes. */
export type FlagTable = Readonly<Record<string, FlagDeclaration>>;

type ValueOf<F> =
  F extends Flag<'choice', infer D> ? D : F extends Flag<infer K, infer D> ? Values[K] | D : never;

/** The parsed flags. The type of each value follows from its declaration. */
export type FlagValues<T extends FlagTable> = {
  readonly [N in keyof T]: ValueOf<T[N]>;
};

/** Makes the function that declares flags of a kind. Without a fallback, the value is `undefined` unless the flag was given. */
const declare =
  <K extends FlagKind>(kind: K) =>
  <D extends Values[K] | undefined = undefined>(
    value: string,
    about: string,
    fallback = undefined as D,
    choices: readonly string[] = [],
  ): Flag<K, D> => ({ kind, fallback, value, about, choices });

/** A string: `text('FILE', 'Where to write.', 'out.tar')`. The arguments are the placeholder, the help and the default. */
export const text = declare('text');
/** A whole number, which may be negative. Takes the same arguments as `text`. */
export const integer = declare('integer');
/** A duration such as `1m30s`. Takes the same arguments as `text`; default and value are in milliseconds. */
export const duration = declare('duration');

/** One of several words; by default the first. */
export const choice = <const W extends string>(
  value: string,
  about: string,
  choices: readonly [W, ...W[]],
  fallback: W = choices[0],
): Flag<'choice', W> => ({ kind: 'choice', fallback, value, about, choices });

/** A switch: `-force`, or `-force=false`. */
export const bool = <D extends boolean | undefined = undefined>(
  about: string,
  fallback = undefined as D,
): Flag<'bool', D> => ({ kind: 'bool', fallback, value: '', about });

const repeated =
  <K extends 'list' | 'pairs' | 'patterns'>(kind: K, fallback: Values[K]) =>
  (value: string, about: string): Flag<K, Values[K]> => ({
    kind,
    fallback,
    value,
    about: `${about} May be given many times.`,
  });

/** A flag that may be given many times. All values are kept, in order; a comma does not split a value. */
export const list = repeated('list', []);
/** The same for tags and the like: `KEY=VALUE`. */
export const pairs = repeated('pairs', []);
/** The same as an object, with one pattern for each key. */
export const patterns = repeated('patterns', {});

/** A mistake in the flags. The message begins like that of Go's parser. */
export class FlagError extends Error {
  override readonly name = 'FlagError';
  /** The unknown flag with one dash, if that is the mistake. */
  readonly unknown: string | undefined;

  constructor(message: string, unknown?: string) {
    super(message);
    this.unknown = unknown;
  }
}

/** An unknown flag behind the name of a program. */
export class ProgramFlagError extends FlagError {}

/** One flag of the command line. */
export interface GivenFlag {
  readonly name: string;
  readonly value: string;
}

export interface ParsedFlags<T extends FlagTable> {
  readonly values: FlagValues<T>;
  /** All flags in the order of the command line, which matters between some flags. */
  readonly given: readonly GivenFlag[];
  /** The arguments after the flags. */
  readonly rest: readonly string[];
}

/** How the words behind the first argument are read, if they are more than arguments and flags. */
export interface Syntax {
  /** The second argument is data, which may look like a flag, unless it is one of the table. */
  readonly hasPayload?: boolean;
  /** The second argument begins the command line of another program, as in `ssh HOST ls -l`. */
  readonly startsProgram?: boolean;
  /**
   * The arguments are the command line of another program, as in `run -- df -h`. Without `--`, its flags are refused: guessing would
   * execute `run shutdown -h` for somebody who wants help.
   */
  readonly isProgram?: boolean;
}

/** Reads `args` by `table`, up to a `--`. Throws `FlagError` at the first mistake. */
export function parseFlags<const T extends FlagTable>(
  table: T,
  args: readonly string[],
  syntax: Syntax = {},
): ParsedFlags<T> {
  const { hasPayload, startsProgram, isProgram } = syntax;
  const values: Record<string, unknown> = {};
  for (const [name, flag] of Object.entries(table)) values[name] = flag.fallback;
  const given: GivenFlag[] = [];
  const words: string[] = [];
  let at = 0;
  while (at < args.length) {
    const argument = args[at] ?? '';
    const isSecond = words.length === 1;
    // A lone dash is an argument; it often stands for standard input.
    const isWord = argument.length < 2 || !argument.startsWith('-');
    if (isWord && isSecond && startsProgram) break;
    at++;
    if (argument === '--') break;
    if (isWord || (isSecond && hasPayload && !isLateFlag(table, argument))) {
      words.push(argument);
      continue;
    }

    const { name, inline } = splitFlag(argument);
    const flag = Object.hasOwn(table, name) ? table[name] : undefined;
    if (flag === undefined && isProgram && words.length > 0)
      throw new ProgramFlagError(
        `if ${argument} is for ${words[0]}, write the options of tserf first, then --, then the command`,
      );
    if (flag === undefined)
      throw new FlagError(`flag provided but not defined: -${name}`, `-${name}`);

    const isBool = flag.kind === 'bool';
    const value = inline ?? (isBool ? 'true' : args[at++]);
    if (value === undefined) throw new FlagError(`flag needs an argument: -${name}`);
    values[name] = readValue(name, flag, value, values[name]);
    given.push({ name, value });
  }
  return { values: values as FlagValues<T>, given, rest: [...words, ...args.slice(at)] };
}

/** Serf would send such a payload. Whoever writes it means the flag, so it is refused. */
function isLateFlag(table: FlagTable, payload: string): false {
  const name = /^--?([^=]+)/.exec(payload)?.[1] ?? '';
  if (!Object.hasOwn(table, name)) return false;
  // Without the value, which may be a secret.
  throw new FlagError(
    `-${name} is an option, not a payload (write options before the name, or -- before such a payload)`,
  );
}

function splitFlag(argument: string): { name: string; inline: string | undefined } {
  const body = argument.slice(argument.startsWith('--') ? 2 : 1);
  if (body === '' || body.startsWith('-') || body.startsWith('='))
    throw new FlagError(`bad flag syntax: ${argument}`);
  const equals = body.indexOf('=');
  if (equals < 0) return { name: body, inline: undefined };
  return { name: body.slice(0, equals), inline: body.slice(equals + 1) };
}

const BOOLEANS: ReadonlyMap<string, boolean> = new Map([
  ...['1', 't', 'T', 'TRUE', 'true', 'True'].map((word) => [word, true] as const),
  ...['0', 'f', 'F', 'FALSE', 'false', 'False'].map((word) => [word, false] as const),
]);

/** The value of a flag after `text` was given for it. Flags that may be given many times add to their value `before`. */
function readValue(name: string, flag: FlagDeclaration, text: string, before: unknown) {
  const { kind, choices = [] } = flag;
  const invalid = (reason: string) =>
    new FlagError(`invalid value ${goQuote(text)} for flag -${name}: ${reason}`);
  switch (kind) {
    case 'text':
      return text;
    case 'list':
      return [...(before as Values['list']), text];
    case 'pairs':
    case 'patterns': {
      const equals = text.indexOf('=');
      if (equals < 0 && kind === 'patterns')
        throw invalid('write KEY=PATTERN, such as role=web or name=web-1');
      if (equals < 1) throw invalid('write NAME=VALUE');
      const pair: Pair = [text.slice(0, equals), text.slice(equals + 1)];
      if (kind === 'patterns') return addPattern(name, before as Patterns, pair);
      return [...(before as Values['pairs']), pair];
    }
    case 'choice':
      if (choices.includes(text)) return text;
      throw invalid(`choose ${choices.join(', ')}`);
    case 'bool': {
      const value = BOOLEANS.get(text);
      if (value !== undefined) return value;
      throw new FlagError(`invalid boolean value ${goQuote(text)} for -${name}: parse error`);
    }
    case 'integer': {
      if (!/^[+-]?(0|[1-9]\d*)$/.test(text)) throw invalid('parse error (example: 3)');
      const value = Number(text);
      if (!Number.isSafeInteger(value)) throw invalid('value out of range');
      return value;
    }
    case 'duration':
      try {
        return parseGoDuration(text);
      } catch (error) {
        if (error instanceof DurationError) throw invalid('parse error (example: 10s)');
        throw error;
      }
  }
}

function addPattern(flag: string, given: Patterns, [key, pattern]: Pair): Patterns {
  if (!Object.hasOwn(given, key)) return { ...given, [key]: pattern };
  const both = `${key}=${given[key]}|${pattern}`;
  throw new FlagError(`-${flag} has two patterns for ${key} (write one for both: ${both})`);
}
