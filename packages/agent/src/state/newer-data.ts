// See docs/internals/protocol/compatibility.md, "State files".

type Fields = Readonly<Record<string, unknown>>;

/** Where a list is in a file's data: in one of its fields, or `undefined` for the data itself. */
type Place = string | undefined;

/**
 * The data of a file that a newer version of tserf has written. It remembers what this version
 * doesn't understand, so that rewriting the file loses nothing that an upgrade would need again.
 */
export class NewerData<Value> {
  /** The part of the data that this version understands. */
  readonly value: Value;
  /** The data as it was written, without the unreadable entries. */
  readonly #written: unknown;
  readonly #read: unknown;
  readonly #unreadable: ReadonlyMap<Place, readonly unknown[]>;

  /** @throws What `parse` throws, unless only entries of a list are unreadable. */
  constructor(data: unknown, parse: (data: unknown) => Value) {
    const lists = listsOf(data);
    const emptied = withLists(data, () => []);
    const isReadable = (place: Place, entry: unknown) =>
      succeeds(() => parse(withLists(emptied, (each) => (each === place ? [entry] : []))));
    const suspects = succeeds(() => parse(data)) ? [] : lists;
    const unreadable = new Map(
      suspects.map(([place, list]) => [place, list.filter((entry) => !isReadable(place, entry))]),
    );
    this.#unreadable = unreadable;
    this.#written = withLists(data, (place, list) => {
      const excluded = new Set(unreadable.get(place));
      return list.filter((entry) => !excluded.has(entry));
    });
    this.value = parse(this.#written);
    this.#read = asJson(this.value);
  }

  get unreadableCount(): number {
    return [...this.#unreadable.values()].flat().length;
  }

  /** Returns the data to write for a new value, with all that this version could not read. */
  around(value: Value): unknown {
    const next = withUnchanged(this.#written, this.#read, asJson(value));
    const whole = isObject(next) ? { ...unknownFields(this.#written, this.#read), ...next } : next;
    return withLists(whole, (place, list) => [...(this.#unreadable.get(place) ?? []), ...list]);
  }
}

/**
 * Replaces each part of `next` that this version has left unchanged with its written form. A part
 * that has changed gets no unknown fields back, because they may no longer be true of it.
 */
function withUnchanged(written: unknown, read: unknown, next: unknown): unknown {
  if (written !== undefined && keyOf(read) === keyOf(next)) return written;
  if (Array.isArray(written) && Array.isArray(read) && Array.isArray(next)) {
    if (written.length !== read.length) return next;
    const originals = new Map(read.map((entry, index) => [keyOf(entry), written[index]]));
    return next.map((entry) => originals.get(keyOf(entry)) ?? entry);
  }
  if (!isObject(written) || !isObject(read) || !isObject(next)) return next;
  return Object.fromEntries(
    Object.entries(next).map(([key, each]) => [key, withUnchanged(written[key], read[key], each)]),
  );
}

function unknownFields(written: unknown, read: unknown): Fields {
  if (!isObject(written) || !isObject(read)) return {};
  return Object.fromEntries(Object.entries(written).filter(([key]) => !Object.hasOwn(read, key)));
}

function listsOf(data: unknown): (readonly [Place, readonly unknown[]])[] {
  if (Array.isArray(data)) return [[undefined, data]];
  if (!isObject(data)) return [];
  return Object.entries(data).flatMap(([key, each]) => (Array.isArray(each) ? [[key, each]] : []));
}

function withLists(
  data: unknown,
  replace: (place: Place, list: readonly unknown[]) => unknown[],
): unknown {
  if (Array.isArray(data)) return replace(undefined, data);
  if (!isObject(data)) return data;
  const lists = listsOf(data).map(([place, list]) => [place, replace(place, list)]);
  return { ...data, ...Object.fromEntries(lists) };
}

/** Returns JSON that doesn't depend on the order of fields. */
function keyOf(data: unknown): string {
  const sorted = (fields: Fields) => Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify(data, (_key, each) =>
    isObject(each) ? Object.fromEntries(sorted(each)) : each,
  );
}

function asJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value) ?? 'null');
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function succeeds(work: () => unknown): boolean {
  try {
    work();
    return true;
  } catch {
    return false;
  }
}
