import { byCodePoint } from '@tserf/core/internal';
import type { Entry, History, HistoryRequest } from '../../api/schemas.js';

/** Sorts entries newest first and removes duplicates. */
export function newestFirst(entries: readonly Entry[]): Entry[] {
  const byId = new Map(entries.map((entry) => [entry.id, entry]));
  return [...byId.values()].sort((one, other) => byCodePoint(other.id, one.id));
}

/** Returns one page of the entries that match a request. */
export function searchHistory(entries: readonly Entry[], request: HistoryRequest): History {
  const { before, kind, without, node, text = '', limit } = request;
  const words = text.toLowerCase().match(/\S+/g) ?? [];
  const found = newestFirst(entries).filter((entry) => {
    if (before && byCodePoint(entry.id, before) >= 0) return false;
    if (kind && !kind.split(',').includes(entry.kind)) return false;
    if (entry.type === without) return false;
    if (node && !entry.nodes.includes(node)) return false;
    const all = words.length > 0 ? textOf(entry) : '';
    return words.every((word) => all.includes(word));
  });
  return { entries: found.slice(0, limit), hasMore: found.length > limit };
}

function textOf(entry: Entry): string {
  const { id: _id, at: _at, record: _record, corrects: _corrects, facts, ...rest } = entry;
  return [...Object.values(rest), ...Object.values(facts)].join(' ').toLowerCase();
}
