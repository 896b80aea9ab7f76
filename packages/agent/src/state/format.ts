import { tserfVersion } from '@tserf/core/internal';
import { NewerData } from './newer-data.js';

/** Validates data, and throws if it is invalid. Any Zod schema will do. */
interface Parser<Value> {
  parse(data: unknown): Value;
}

/**
 * Describes a state file. On disk, the file is the JSON object `{ version, tserf, data }`, where
 * `tserf` is the version of tserf that wrote it. If that is newer than this one, unknown fields and
 * unreadable entries of a list are not damage, and survive when the file is rewritten.
 */
export interface StateFormat<Value> {
  /** A file with a later version is unreadable, and so is an earlier one without `migrate`. */
  readonly version: number;
  /**
   * What happens if the file is unreadable. A `cache` starts over, and keeps a copy of the file. A
   * `record` can be neither read nor changed until it is restored.
   */
  readonly kind: 'cache' | 'record';
  readonly schema: Parser<Value>;
  /** The value while the file doesn't exist. */
  readonly empty: NoInfer<Value>;
  /** The value if no part of the file is usable. Default: `empty`. */
  readonly fallback?: NoInfer<Value>;
  /** Returns the usable part of data that `schema` rejects. It may throw if there is none. */
  salvage?(data: unknown): NoInfer<Value>;
  /**
   * Converts the data of an earlier `version` to what `schema` accepts. The file changes with the
   * next write. If this throws, the file is unreadable.
   */
  migrate?(data: unknown, version: number): unknown;
  /** Replaces the default advice on what to do about an unreadable record. */
  readonly remedy?: string;
  /** The permissions of a new file. Default: 0o600. */
  readonly mode?: number;
}

/** Returns the format of a list in which an invalid entry doesn't affect the others. */
export function listFormat<Entry>({
  entry,
  ...format
}: Pick<StateFormat<unknown>, 'version' | 'kind' | 'migrate' | 'remedy' | 'mode'> & {
  readonly entry: Parser<Entry>;
}): StateFormat<readonly Entry[]> & { readonly entry: { parse(data: unknown): Entry } } {
  return {
    ...format,
    entry,
    schema: { parse: (data) => asList(data).map((each) => entry.parse(each)) },
    empty: [],
    salvage: (data) => validEntries(entry, data),
  };
}

/** Returns the valid entries of a list, for `salvage`. Throws if `data` is not a list. */
export function validEntries<Entry>(entry: Parser<Entry>, data: unknown): Entry[] {
  return asList(data).flatMap((each) => attempt(() => [entry.parse(each)]) ?? []);
}

export interface Decoded<Value> {
  /** If the file is damaged, the part of it that is usable. */
  readonly value: Value;
  /** Why the file is unreadable. It never quotes the file, which may contain secrets. */
  readonly damage?: string;
  /** Whether the unreadable file is as another version wrote it, as far as that can be told. */
  readonly isIntact?: boolean;
  /** Set if a newer version of tserf wrote the file, and it is readable. */
  readonly newer?: { readonly tserf: string; readonly data: NewerData<Value> };
}

/** @throws {TypeError} If the format could not read the value back. */
export function encode<Value>(
  { version, schema }: StateFormat<Value>,
  value: Value,
  newer?: Decoded<Value>['newer'],
): string {
  try {
    schema.parse(JSON.parse(JSON.stringify(value)));
  } catch (cause) {
    throw new TypeError('the value does not match the schema of its state file', { cause });
  }
  const tserf = newer?.tserf ?? tserfVersion();
  const data = newer === undefined ? value : newer.data.around(value);
  return `${JSON.stringify({ version, tserf, data })}\n`;
}

/** @param text Undefined if the file doesn't exist. */
export function decode<Value>(
  format: StateFormat<Value>,
  text: string | undefined,
): Decoded<Value> {
  const { empty, fallback = empty } = format;
  if (text === undefined) return { value: empty };
  const content: unknown = attempt(() => JSON.parse(text));
  if (content === undefined) return { value: fallback, damage: 'it is not valid JSON' };
  const { version, tserf, data } = Object(content);
  if (!Number.isInteger(version)) return { value: fallback, damage: 'it has no format version' };
  const parse = (each: unknown) => format.schema.parse(each);
  if (version < format.version && format.migrate !== undefined) {
    const migrated = attempt(() => ({ value: parse(format.migrate?.(data, version)) }));
    const damage = `it cannot be migrated from format ${version}`;
    return migrated ?? { value: fallback, damage, isIntact: true };
  }
  if (version !== format.version) {
    const writer = version > format.version ? 'a newer' : 'an older';
    const damage = `${writer} version wrote it in format ${version}, and this one reads format ${format.version}`;
    return { value: fallback, damage, isIntact: true };
  }
  if (isNewer(tserf)) {
    const newer = attempt(() => new NewerData(data, parse));
    if (newer !== undefined) return { value: newer.value, newer: { tserf, data: newer } };
  } else {
    const parsed = attempt(() => ({ value: parse(data) }));
    if (parsed !== undefined) return parsed;
  }
  const value = attempt(() => format.salvage?.(data)) ?? fallback;
  // This version validates what it writes, so something else has changed such a file.
  if (!isOtherVersion(tserf)) return { value, damage: 'it contains invalid data' };
  const damage = `tserf ${tserf} wrote data that tserf ${tserfVersion()} does not understand`;
  return { value, damage, isIntact: true };
}

function isOtherVersion(tserf: unknown): tserf is string {
  return typeof tserf === 'string' && /^[\w.+-]{1,64}$/.test(tserf) && tserf !== tserfVersion();
}

/** A prerelease counts as the version that it leads to, so any other of those may be newer. */
function isNewer(tserf: unknown): tserf is string {
  if (!isOtherVersion(tserf)) return false;
  const numbersOf = (version: string) => version.split(/\D/, 3).map(Number);
  const own = numbersOf(tserfVersion());
  const differences = numbersOf(tserf).map((number, index) => number - (own[index] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 1) > 0;
}

function asList(data: unknown): unknown[] {
  if (!Array.isArray(data)) throw new TypeError('expected a list');
  return data;
}

function attempt<Result>(parse: () => Result): Result | undefined {
  try {
    return parse();
  } catch {
    return undefined;
  }
}
