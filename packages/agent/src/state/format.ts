/** Validates data, and throws if it is invalid. Any Zod schema will do. */
interface Parser<Value> {
  parse(data: unknown): Value;
}

/** Describes a state file. On disk, the file is the JSON object `{ version, data }`. */
export interface StateFormat<Value> {
  /** A file with any other version is unreadable. */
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
  /** Replaces the default advice on what to do about an unreadable record. */
  readonly remedy?: string;
  /** The permissions of a new file. Default: 0o600. */
  readonly mode?: number;
}

/** Returns the format of a list in which an invalid entry doesn't affect the others. */
export function listFormat<Entry>({
  entry,
  ...format
}: Pick<StateFormat<unknown>, 'version' | 'kind' | 'remedy' | 'mode'> & {
  readonly entry: Parser<Entry>;
}): StateFormat<readonly Entry[]> {
  return {
    ...format,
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
}

export function encode<Value>({ version }: StateFormat<Value>, data: Value): string {
  return `${JSON.stringify({ version, data })}\n`;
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
  const { version, data } = Object(content);
  if (!Number.isInteger(version)) return { value: fallback, damage: 'it has no format version' };
  if (version !== format.version) {
    const writer = version > format.version ? 'a newer' : 'an older';
    const damage = `${writer} version wrote it in format ${version}, and this one reads format ${format.version}`;
    return { value: fallback, damage };
  }
  return (
    attempt(() => ({ value: format.schema.parse(data) })) ?? {
      value: attempt(() => format.salvage?.(data)) ?? fallback,
      damage: 'it contains invalid data',
    }
  );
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
