/** A position in a file. Lines and columns are 1-based. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** An error in a file, with its position. */
export interface Problem {
  readonly at: Position;
  readonly text: string;
}

/**
 * The syntax tree of a JSON or YAML file. Every value has a position, and scalars keep their source
 * text. `decodeSettings` validates both formats against one schema.
 */
export type SourceValue = { readonly at: Position } & (
  | {
      readonly type: 'scalar';
      readonly value: string | number | boolean | null;
      /** The source text, such as `1.10` for the number 1.1. */
      readonly source: string;
      /** Set if the file has a reference here, and the value is what it resolves to. */
      readonly reference?: Reference;
    }
  | { readonly type: 'list'; readonly items: readonly SourceValue[] }
  | { readonly type: 'map'; readonly entries: readonly SourceEntry[] }
);

/** A value such as `${env:NAME}`, and what became of it. */
export type Reference = { readonly text: string; readonly at: Position } & Resolution;

/** A reference that has a value, without its position. */
export interface Resolved {
  readonly text: string;
  readonly value: string;
}

export type Resolution =
  | { readonly type: 'resolved'; readonly value: string }
  | { readonly type: 'unresolved'; readonly reason: string };

export interface SourceEntry {
  readonly key: string;
  readonly at: Position;
  readonly value: SourceValue;
}

/** Looks up a list item, or a map value together with its key's position. */
export function childOf(
  value: SourceValue | undefined,
  step: string,
): { readonly keyAt?: Position; readonly value: SourceValue } | undefined {
  if (value?.type === 'list') {
    const item = value.items[Number(step)];
    return item === undefined ? undefined : { value: item };
  }
  const entry =
    value?.type === 'map' ? value.entries.findLast(({ key }) => key === step) : undefined;
  return entry === undefined ? undefined : { keyAt: entry.at, value: entry.value };
}

/**
 * Finds the value at a path, along with the positions of the value and its key. If the value is
 * missing, the positions are those of its nearest ancestor.
 */
export function locate(path: readonly (string | number)[], root: SourceValue) {
  let found: SourceValue | undefined = root;
  let { at } = root;
  let keyAt = at;
  for (const step of path) {
    const next = childOf(found, String(step));
    keyAt = next?.keyAt ?? next?.value.at ?? keyAt;
    found = next?.value;
    at = found?.at ?? at;
  }
  return { found, at, keyAt };
}

/** The text is not valid JSON or YAML. */
export class SourceSyntaxError extends Error {
  override readonly name = 'SourceSyntaxError';
  readonly at: Position;

  constructor(message: string, at: Position) {
    super(message);
    this.at = at;
  }
}

/** Guards against stack overflow. Real configuration files are about four levels deep. */
export const depthLimit = 64;
