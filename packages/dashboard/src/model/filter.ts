import { type Member, releasesText, stateWord } from './members.js';
import { pairs } from './words.js';

/** Makes a test of what the user has typed: all words must match, except those after `!`. Quotes keep words together. */
export function filterOf<Item>(text: string, has: (item: Item, word: string) => boolean) {
  const terms = [...text.toLowerCase().matchAll(/(!?)(?:"([^"]*)"?|(\S*))/g)]
    .map(([, not, quoted, bare]) => ({ isWanted: not === '', word: quoted ?? bare ?? '' }))
    .filter(({ word }) => word !== '');
  return (item: Item) => terms.every(({ word, isWanted }) => has(item, word) === isWanted);
}

/** The filter that finds this text, such as a tag. */
export const filterFor = (text: string) => (/\s|^!/.test(text) ? `"${text}"` : text);

/** States and `KEY=VALUE` match as a whole, `KEY=` matches any value, and other words match a part of any text. */
export function memberHas(member: Member, word: string): boolean {
  if (word === 'up') return member.status === 'alive';
  if (['failed', 'left', 'problem', 'updating'].includes(word))
    return stateWord(member.mark) === word;
  const tags = pairs(member.tags).map((tag) => tag.toLowerCase());
  if (word.endsWith('=')) return tags.some((tag) => tag.startsWith(word));
  if (word.includes('=')) return tags.includes(word);
  const texts = [member.name, member.address, stateWord(member.mark), releasesText(member)];
  return [...texts, ...member.troubles, ...tags].join('\n').toLowerCase().includes(word);
}
