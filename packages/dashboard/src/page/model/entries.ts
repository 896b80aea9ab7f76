import type { Entry } from '../../api/schemas.js';
import { entryText, storyOf } from '../../api/stories.js';

export { entryText, storyOf };

export const markOf = (entry: Entry) => storyOf(entry)[0];

const searchTexts = new WeakMap<Entry, string>();

/** Whether a lowercase word occurs anywhere in an entry. */
export function entryHas(entry: Entry, word: string): boolean {
  const text =
    searchTexts.get(entry) ??
    [entryText(entry), entry.by, ...entry.nodes, ...Object.values(entry.facts)]
      .join('\n')
      .toLowerCase();
  searchTexts.set(entry, text);
  return text.includes(word);
}
