// Finds text that looks like a reference, but would be taken literally. Everything here is pure.
import { embeddedReference, literalsIn, parseReference, referencesIn } from './references.js';
import type { Problem, SourceValue } from './source-tree.js';

/** `$NAME` or `$(…)` as a whole value, or `${NAME…` anywhere. */
export const variablePattern = /^\$(\(.+\)|[A-Za-z_]\w*)\s*$|\$\{[A-Za-z_]\w*[:}-]/;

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

/** Warns about variables as a shell or Compose writes them, in values that are no scripts. */
export function unexpandedVariables(value: SourceValue | undefined): Problem[] {
  return literalsIn(value)
    .filter(({ text }) => variablePattern.test(text) && !embeddedReference.test(text))
    .map(({ at }) => ({ at, text: `what looks like a variable stays as it is (${wholeValue})` }));
}

/** What `tserf config show` prints in place of a secret. */
export const redacted = '(hidden, see -show-secrets)';

/**
 * Reports a key or token that only stands for the intended one. The agent would accept that very
 * text from anybody who guesses it.
 */
export function guessableSecrets(key: string, value: SourceValue | undefined): Problem[] {
  return literalsIn(value).flatMap(({ at, text }) => {
    if (text === redacted)
      return { at, text: `'${key}' was redacted by "tserf config show" (add -show-secrets)` };
    if (referenceMistake(text) !== undefined || !variablePattern.test(text)) return [];
    return { at, text: `'${key}' looks like a variable, but isn't expanded (${wholeValue})` };
  });
}

/** Reports a key or token from a file with a blank line, for example. Clients trim such a file. */
export function paddedSecrets(key: string, value: SourceValue | undefined): Problem[] {
  return referencesIn(value)
    .filter((each) => each.type === 'resolved' && each.value !== each.value.trim())
    .map(({ at, text }) => ({
      at,
      text: `'${key}' starts or ends with white space (from ${text})`,
    }));
}

/** Explains what is wrong with a text that is only `${…}`, or returns undefined. */
function referenceMistake(text: string): string | undefined {
  if (/^\$\{(env|file):[^}]*$/.test(text)) return 'this reference has no closing brace';
  const [, inner] = /^\$\{((?:[^{}]|\{[^{}]*\})*)\}$/.exec(text) ?? [];
  if (inner === undefined || parseReference(text) !== undefined) return undefined;
  if (/^[A-Za-z_]\w*$/.test(inner))
    return `${text} is not a reference: write \${env:${inner}}, or in a command, $${inner}`;
  // The text isn't quoted, because a default may be a secret.
  return `this value is not a valid reference: write ${bothForms}, without a default or another reference in it`;
}

const bothForms = `\${env:NAME} or \${file:PATH}`;

const wholeValue = `make the whole value a reference: ${bothForms}`;

function keysIn(value: SourceValue): Problem[] {
  if (value.type === 'scalar') return [];
  if (value.type === 'list') return value.items.flatMap(keysIn);
  return value.entries.flatMap(({ key, at, value }) => [{ at, text: key }, ...keysIn(value)]);
}
