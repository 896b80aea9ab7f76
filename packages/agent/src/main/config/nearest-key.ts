import { nearestWord } from '@tserf/core/internal';
import { flagOf } from '../../config/setting.js';
import { settingRows } from './agent-config.js';

/** People who know a flag may write its name as a key. */
const keyOfFlag: ReadonlyMap<string, string> = new Map([
  ...settingRows.map(([key, setting]) => [normal(flagOf(setting) ?? key), key] as const),
  ['name', 'node_name'],
  ['leave_on_interrupt', 'skip_leave_on_interrupt'],
]);

/** Finds the known key that was probably meant; undefined if no key is similar. */
export function nearestKey(key: string, known: readonly string[]): string | undefined {
  const word = normal(key);
  const ofFlag = keyOfFlag.get(word)?.split('.')[0];
  if (ofFlag !== undefined && known.includes(ofFlag)) return ofFlag;
  return nearestWord(word, known);
}

function normal(word: string): string {
  return word.toLowerCase().replaceAll(/[-. ]/g, '_');
}
