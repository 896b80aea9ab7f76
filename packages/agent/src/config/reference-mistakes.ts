// Finds text that looks like a reference, but would be taken literally. Everything here is pure.
import { embeddedReference, literalsIn, parseReference } from './references.js';
import type { Problem, SourceValue } from './source-tree.js';

/** Reports the values that are only `${…}` without being references, and references as keys. */
export function invalidReferences(root: SourceValue): Problem[] {
  const values = literalsIn(root).flatMap(({ at, text }) => {
    const mistake = referenceMistake(text);
    return mistake === undefined ? [] : [{ at, text: mistake }];
  });
  const keys = keysIn(root)
    .filter(({ text }) => parseReference(text) !== undefined)
    .map(({ at, text }) => ({ at, text: `${text} is a key, but only a value can be a reference` }));
  return [...values, ...keys];
}

/** Warns about references inside longer values. They are no error, because a script may mean them. */
export function embeddedReferences(root: SourceValue): Problem[] {
  return literalsIn(root).flatMap(({ at, text }) => {
    const [found] = embeddedReference.exec(text) ?? [];
    if (found === undefined) return [];
    const remedy = 'to use a reference, make it the whole value';
    return [{ at, text: `${found} is part of a longer value, so it stays as it is (${remedy})` }];
  });
}

/**
 * Reports a key or token that names a variable or a file in any other way. The agent would accept
 * that very text from anybody who guesses it.
 */
export function guessableSecrets(key: string, value: SourceValue | undefined): Problem[] {
  return literalsIn(value)
    .filter(
      ({ text }) => /^\$(\(\w+\)|[A-Z_][A-Z\d_]*)$/.test(text) || embeddedReference.test(text),
    )
    .map(({ at }) => ({
      at,
      text: `'${key}' would be this very text (make the whole value a reference: ${bothForms})`,
    }));
}

/** Explains what is wrong with a text that is only `${…}`, or returns undefined. */
function referenceMistake(text: string): string | undefined {
  const [, inner] = /^\$\{((?:[^{}]|\{[^{}]*\})*)\}$/.exec(text) ?? [];
  if (inner === undefined || parseReference(text) !== undefined) return undefined;
  if (/^[A-Za-z_]\w*$/.test(inner))
    return `${text} is not a reference: write \${env:${inner}}, or in a command, $${inner}`;
  // The text isn't quoted, because a default may be a secret.
  return `this value is not a valid reference: write ${bothForms}, without a default or another reference in it`;
}

const bothForms = `\${env:NAME} or \${file:PATH}`;

function keysIn(value: SourceValue): Problem[] {
  if (value.type === 'scalar') return [];
  if (value.type === 'list') return value.items.flatMap(keysIn);
  return value.entries.flatMap(({ key, at, value }) => [{ at, text: key }, ...keysIn(value)]);
}
