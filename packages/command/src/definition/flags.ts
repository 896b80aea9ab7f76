import { DurationError, expandHome, goQuote, parseGoDuration } from '@tserf/core/internal';

/*
 * Flags follow the syntax of Go's `flag` package, because scripts written for Serf rely on it: one
 * dash or two, and `-x=v` or `-x v` (protocol/command-line §1.2). Unlike in Go, flags may also
 * follow arguments. We need our own parser because those for Node.js treat `-node web` as a bundle
 * of single-letter options.
 */

/** The value type of each kind of flag. */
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

/** A flag declaration, as returned by {@link text}, {@link bool} and the like. */
export interface Flag<K extends FlagKind, D> {
  readonly kind: K;
  /** The default value. */
  readonly fallback: D;
  /**
   * The value's placeholder in the help, such as `HOST:PORT`. FILE and DIR declare a path on this
   * machine, in which a leading `~` is expanded. Shell completion recognizes those and NODE.
   */
  readonly value: string;
  /** A one-sentence description for the help. */
  readonly about: string;
  /** The possible values. Only `choice` flags reject others. */
  readonly choices?: readonly string[];
  /** Whether many commands share the flag. The help lists such flags after a command's own. */
  readonly isCommon?: boolean;
}

type FlagDeclaration = { [K in FlagKind]: Flag<K, Values[K] | undefined> }[FlagKind];

/** `KEY=VALUE`, split at the first `=`. The value may be empty. */
type Pair = readonly [key: string, value: string];

/** Maps each key to a single pattern. */
export type Patterns = Readonly<Record<string, string>>;

/** A command's flags, by name without dashes. */
export type FlagTable = Readonly<Record<string, FlagDeclaration>>;

type ValueOf<F> =
  F extends Flag<'choice', infer D> ? D : F extends Flag<infer K, infer D> ? Values[K] | D : never;

/** The parsed flag values, with types inferred from their declarations. */
export type FlagValues<T extends FlagTable> = {
  readonly [N in keyof T]: ValueOf<T[N]>;
};

/**
 * Creates the factory function for one kind of flag. If a flag has no `fallback` and is omitted,
 * its value is `undefined`.
 */
const declare =
  <K extends FlagKind>(kind: K) =>
  <D extends Values[K] | undefined = undefined>(
    value: string,
    about: string,
    fallback = undefined as D,
    choices: readonly string[] = [],
  ): Flag<K, D> => ({ kind, fallback, value, about, choices });

/**
 * Declares a string flag, such as `text('FILE', 'Where to write.', 'out.tar')`. The arguments are
 * the placeholder, the description and the default.
 */
export const text = declare('text');
/** Declares an integer flag, which may be negative. Takes the same arguments as {@link text}. */
export const integer = declare('integer');
/**
 * Declares a duration flag, written like `1m30s`. Takes the same arguments as {@link text}. The
 * default and the parsed value are in milliseconds.
 */
export const duration = declare('duration');

/** Declares a flag that accepts one of several words. Defaults to the first. */
export const choice = <const W extends string>(
  value: string,
  about: string,
  choices: readonly [W, ...W[]],
  fallback: W = choices[0],
): Flag<'choice', W> => ({ kind: 'choice', fallback, value, about, choices });

/** Declares a boolean flag, written as `-force` or `-force=false`. */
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
    about: `${about} May be repeated.`,
  });

/** Declares a repeatable flag. All values are kept in order, and are not split at commas. */
export const list = repeated('list', []);
/** Declares a repeatable `KEY=VALUE` flag, for example for tags. */
export const pairs = repeated('pairs', []);
/** Like `pairs`, but yields an object with one pattern per key. */
export const patterns = repeated('patterns', {});

/**
 * Marks flags that mean the same in many commands. The help lists them under "Common options", after
 * a command's own.
 */
export function commonFlags<T extends FlagTable>(flags: T): T {
  const marked = Object.entries(flags).map(([name, flag]) => [name, { ...flag, isCommon: true }]);
  return Object.fromEntries(marked);
}

/** An invalid flag. The message starts like the one from Go's parser. */
export class FlagError extends Error {
  override readonly name = 'FlagError';
  /** For an unknown flag, its name with one leading dash. */
  readonly unknown: string | undefined;

  constructor(message: string, unknown?: string) {
    super(message);
    this.unknown = unknown;
  }
}

/** An unknown flag after the name of an executable. */
export class ProgramFlagError extends FlagError {}

/** A flag as given on the command line. */
export interface GivenFlag {
  readonly name: string;
  readonly value: string;
}

export interface ParsedFlags<T extends FlagTable> {
  readonly values: FlagValues<T>;
  /** All given flags in command-line order, which is significant for some of them. */
  readonly given: readonly GivenFlag[];
  /** The positional arguments. */
  readonly rest: readonly string[];
}

/** Special rules for parsing whatever follows the first argument. */
export interface Syntax {
  /**
   * The second argument is a payload. It may look like a flag, as long as it is not one of the
   * command's own.
   */
  readonly hasPayload?: boolean;
  /** The second argument starts another executable's command line, as in `ssh HOST ls -l`. */
  readonly startsProgram?: boolean;
  /**
   * The index of the argument that starts another executable's command line: 0 in `exec -- df -h`.
   * That executable's flags are rejected unless they follow `--`. Otherwise, a user who typed
   * `exec shutdown -h` to get help could end up running the command.
   */
  readonly programAt?: number;
}

/** Parses the flags in `args`, up to any `--`. Throws a `FlagError` at the first invalid one. */
export function parseFlags<const T extends FlagTable>(
  table: T,
  args: readonly string[],
  syntax: Syntax = {},
): ParsedFlags<T> {
  const { hasPayload, startsProgram, programAt } = syntax;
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
    if (flag === undefined && programAt !== undefined && words.length > programAt)
      throw new ProgramFlagError(
        `if ${argument} is for ${words[programAt]}, put the tserf options first, then --, then the command`,
      );
    if (flag === undefined)
      throw new FlagError(`flag provided but not defined: -${name}`, `-${name}`);

    const isBool = flag.kind === 'bool';
    const written = inline ?? (isBool ? 'true' : args[at++]);
    if (written === undefined) throw new FlagError(`flag needs an argument: -${name}`);
    const value = flag.value === 'FILE' || flag.value === 'DIR' ? expandHome(written) : written;
    values[name] = readValue(name, flag, value, values[name]);
    given.push({ name, value });
  }
  return { values: values as FlagValues<T>, given, rest: [...words, ...args.slice(at)] };
}

/**
 * Throws if a payload is one of the command's own flags. Serf would send it as the payload, but the
 * user almost certainly meant it as a flag.
 */
function isLateFlag(table: FlagTable, payload: string): false {
  const name = /^--?([^=]+)/.exec(payload)?.[1] ?? '';
  if (!Object.hasOwn(table, name)) return false;
  // Omit the value, which may be a secret.
  throw new FlagError(
    `-${name} is an option, not a payload (put options before the name, or put -- before this payload)`,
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

/** Parses a flag's value. Repeatable flags append to their previous value, `before`. */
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
        throw invalid('expected KEY=PATTERN, such as role=web or name=web-1');
      if (equals < 1) throw invalid('expected NAME=VALUE');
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
  throw new FlagError(`-${flag} has two patterns for ${key} (combine them: ${both})`);
}
