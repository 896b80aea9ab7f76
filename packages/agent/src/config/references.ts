// A reference is a whole value that stands for an environment variable or the content of a file:
// `${env:NAME}` or `${file:PATH}`. Everything here is pure.
//
// References are resolved in the syntax tree, before validation, so every setting and plugin gets
// them without code of its own. An error is rewritten where it gets its position, which is also
// where its value is hidden. A check can't resolve all of them. It puts a stand-in in their place
// and drops the errors about it (main/config/unresolved.ts), because skipping the whole setting
// would hide a misspelled option next to a secret.
import type { Problem, Reference, Resolution, SourceValue } from './source-tree.js';

/** What a reference refers to. */
export interface Referent {
  readonly source: 'env' | 'file';
  /** The name of the variable, or the path of the file. */
  readonly name: string;
}

export type Resolver = (referent: Referent) => Promise<Resolution>;

/** Returns undefined unless the whole text is a valid reference. */
export function parseReference(text: string): Referent | undefined {
  const [, variable, path] = referencePattern.exec(text) ?? [];
  if (variable !== undefined) return { source: 'env', name: variable };
  return path === undefined ? undefined : { source: 'file', name: path };
}

export const referencePattern = /^\$\{(?:env:([A-Za-z_]\w*)|file:([^{}\n]+))\}$/;

/** Matches what was probably meant as a reference, but is only part of a value. */
export const embeddedReference = /\$\{(?:env:[A-Za-z_]\w*|file:[A-Za-z_./~][^{}\n]*)\}/;

/**
 * Replaces each reference with its value. One that cannot be resolved keeps its text. Values are
 * not searched for further references.
 */
export async function resolveReferences(
  value: SourceValue,
  resolve: Resolver,
): Promise<SourceValue> {
  // Resolve one at a time, because on a hung disk each concurrent read would tie up a thread.
  if (value.type === 'list') {
    const items = [];
    for (const item of value.items) items.push(await resolveReferences(item, resolve));
    return { ...value, items };
  }
  if (value.type === 'map') {
    const entries = [];
    for (const entry of value.entries)
      entries.push({ ...entry, value: await resolveReferences(entry.value, resolve) });
    return { ...value, entries };
  }
  const text = String(value.value);
  const referent = parseReference(text);
  if (referent === undefined) return value;
  const resolution = await resolve(referent);
  return {
    ...value,
    value: resolution.type === 'resolved' ? resolution.value : text,
    reference: { text, at: value.at, ...resolution },
  };
}

/** Lists the references that a value is or contains. */
export function referencesIn(value: SourceValue | undefined): Reference[] {
  return scalarsIn(value).flatMap(({ reference }) => reference ?? []);
}

/** Returns the reference that a value is, if it is one. */
export function referenceOf(value: SourceValue | undefined): Reference | undefined {
  return value?.type === 'scalar' ? value.reference : undefined;
}

/** Lists the strings that a file itself contains, as opposed to those that it refers to. */
export function literalsIn(value: SourceValue | undefined): Problem[] {
  return scalarsIn(value).flatMap(({ value, reference, at }) =>
    typeof value === 'string' && reference === undefined ? [{ at, text: value }] : [],
  );
}

function scalarsIn(value: SourceValue | undefined): Extract<SourceValue, { type: 'scalar' }>[] {
  if (value === undefined) return [];
  if (value.type === 'scalar') return [value];
  const children = value.type === 'list' ? value.items : value.entries.map((each) => each.value);
  return children.flatMap(scalarsIn);
}
