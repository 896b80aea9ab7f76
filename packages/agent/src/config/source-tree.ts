/** A place in a file, both counted from 1. */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** What is wrong in a file, and where. */
export interface Problem {
  readonly at: Position;
  readonly text: string;
}

/**
 * The content of a JSON or YAML file: every value with its place, and scalars with their text in the file. One schema
 * checks both languages (`decodeSettings`).
 */
export type SourceValue = { readonly at: Position } & (
  | {
      readonly type: 'scalar';
      readonly value: string | number | boolean | null;
      /** The text in the file: `1.10` for the number 1.1. */
      readonly source: string;
    }
  | { readonly type: 'list'; readonly items: readonly SourceValue[] }
  | { readonly type: 'map'; readonly entries: readonly SourceEntry[] }
);

export interface SourceEntry {
  readonly key: string;
  readonly at: Position;
  readonly value: SourceValue;
}

/** Finds the value of a key, with the place of the key, or the item of a list. */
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

/** The text is not valid JSON or YAML. */
export class SourceSyntaxError extends Error {
  override readonly name = 'SourceSyntaxError';
  readonly at: Position;

  constructor(message: string, at: Position, options?: ErrorOptions) {
    super(message, options);
    this.at = at;
  }
}

/** Configuration files have four levels; a limit keeps the stack from overflowing. */
export const depthLimit = 64;
