import { conditionMarks, type Member } from './members.js';

/**
 * Builds a predicate from the user's filter text. All words must match, and words prefixed with `!`
 * must not. Quotes group words.
 */
export function filterOf<Item>(text: string, has: (item: Item, word: string) => boolean) {
  const terms = [...text.toLowerCase().matchAll(/(!?)(?:"([^"]*)"?|(\S*))/g)]
    .map(([, not, quoted, bare]) => ({ isIncluded: not === '', word: quoted ?? bare ?? '' }))
    .filter(({ word }) => word !== '');
  return (item: Item) => terms.every(({ word, isIncluded }) => has(item, word) === isIncluded);
}

/** Returns a filter that matches this text, such as a tag. */
export const filterFor = (text: string) => (/\s|^!/.test(text) ? `"${text}"` : text);

/**
 * States and `KEY=VALUE` match exactly, `KEY=` matches any value, and other words match as
 * substrings.
 */
export function memberHas(member: Member, word: string): boolean {
  if (word === 'up') return member.status === 'alive';
  if (word === 'outage') return member.mark === 'outage';
  if (Object.hasOwn(conditionMarks, word)) return member.condition === word;
  if (!word.includes('=')) return textOf(member).includes(word);
  return textOf(member).includes(word.endsWith('=') ? `\n${word}` : `\n${word}\n`);
}

/** Returns the member's searchable fields, one per line. */
function textOf(member: Member): string {
  let text = `${member.name}\n${member.address ?? ''}\n${member.condition}\n`;
  for (const key in member.tags) text += `${key}=${member.tags[key]}\n`;
  for (const { service } of member.instances) text += `${service.name}\n`;
  for (const { resource, here } of member.releases)
    text += `${resource.name} ${here.version ?? ''}\n`;
  return (text + member.troubles.join('\n')).toLowerCase();
}
