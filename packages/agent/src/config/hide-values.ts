// An error names a reference instead of its value, which may be a secret even where the setting
// isn't one: the mistake may be that the reference names the wrong file.
import { printable } from '@tserf/core/internal';
import { referenceOf, referencesIn } from './references.js';
import type { Reference, Resolved, SourceValue } from './source-tree.js';

/** Shorter values, such as `web` or `1`, occur in unrelated messages by chance. */
const distinctiveLength = 8;

/** Matches what a message may have cut out of a value: a quotation, or a word after any escape. */
const excerptPattern = /(["'])(\S(?:.*?\S)??)\1|\\(?:x..|u....|.)|[\w+%-][\w+%.-]{2,}[\w+%-]/g;

/** Rewrites an error about a value, so that it names the references in that value. */
export function namingReferences(message: string, value: SourceValue | undefined): string {
  let hidden = message;
  for (const reference of referencesIn(value)) {
    if (reference.type !== 'resolved') continue;
    hidden = splitAt(hidden, reference.value)
      .map((part) => withoutExcerpts(part, reference.value.toLowerCase()))
      .join(reference.text);
  }
  const own = referenceOf(value);
  return own === undefined || hidden.includes(own.text) ? hidden : `${hidden} (from ${own.text})`;
}

/** Replaces the values of references in an error that is about none of them in particular. */
export function hideValues(message: string, references: readonly Resolved[]): string {
  let hidden = message;
  for (const { text, value } of references) {
    // An error about an address may quote only its port.
    const [, port = ''] = /^[^:/]*:([^:/]+)$/.exec(value) ?? [];
    for (const part of [value, port])
      if (part.length >= distinctiveLength) hidden = splitAt(hidden, part).join(text);
  }
  return hidden;
}

/** Keeps the references that have a value. */
export function resolvedOf(references: readonly Reference[]): Resolved[] {
  return references.flatMap((each) =>
    each.type === 'resolved' ? { text: each.text, value: each.value } : [],
  );
}

/** Keeps plain words outside quotes, because those belong to the message's own sentence. */
function withoutExcerpts(text: string, lowercaseValue: string): string {
  return text.replace(excerptPattern, (match, quote?: string, quoted?: string) => {
    const isExcerpt = lowercaseValue.includes((quoted ?? match).toLowerCase());
    if (quoted === undefined) return isExcerpt && !/^[a-z]+$/.test(match) ? '…' : match;
    return `${quote}${isExcerpt ? '…' : withoutExcerpts(quoted, lowercaseValue)}${quote}`;
  });
}

/** Splits a message wherever it has the value, as it is, escaped, or in another case. */
function splitAt(message: string, value: string): string[] {
  const forms = [JSON.stringify(value).slice(1, -1), printable(value), value]
    .flatMap((form) => [form, form.toUpperCase(), form.toLowerCase()])
    .map((form) => form.trim())
    .filter((form) => form !== '');
  let parts = [message];
  for (const form of new Set(forms)) {
    const separator = form.length < distinctiveLength ? asWord(form) : form;
    parts = parts.flatMap((part) => part.split(separator));
  }
  return parts;
}

function asWord(text: string): RegExp {
  const escaped = text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  return new RegExp(`(?<![A-Za-z\\d])${escaped}(?![A-Za-z\\d])`);
}
