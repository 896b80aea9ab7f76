import { nearestWord } from '@tserf/core/internal';
import { flagOf } from '../../config/setting.js';
import { settingRows } from './agent-config.js';

/** Maps flag names to keys, because users who know a flag may mistakenly use its name as a key. */
const keyOfFlag: ReadonlyMap<string, string> = new Map([
  ...settingRows.map(([key, setting]) => [normalize(flagOf(setting) ?? key), key] as const),
  ['name', 'node_name'],
  ['leave_on_interrupt', 'skip_leave_on_interrupt'],
]);

/** What other tools, or the docs' own prose, call a key. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  handlers: ['plugins', 'plugin'],
  use: ['plugin', 'package', 'module'],
  with: ['options', 'config', 'settings'],
  on: ['event', 'events'],
  script: ['run', 'command'],
};

/** Finds the known key that was probably meant; undefined if no key is similar. */
export function nearestKey(key: string, known: readonly string[]): string | undefined {
  const word = normalize(key);
  const ofFlag = keyOfFlag.get(word)?.split('.')[0];
  if (ofFlag !== undefined && known.includes(ofFlag)) return ofFlag;
  return known.find((each) => synonyms[each]?.includes(word)) ?? nearestWord(word, known);
}

function normalize(word: string): string {
  return word.toLowerCase().replaceAll(/[-. ]/g, '_');
}
