import { askAll, type RolloutHost } from '../host/host.js';
import { type HistoryEntry, historyLogSchema } from '../protocol/history.js';
import { pageSizes } from '../protocol/messages.js';

/** How many entries a client gets at most. */
const resultLimit = 3_000;

/** Bounds the memory that members with made-up histories can take. */
const collectedLimit = 50_000;

/** How many members that have the same log are tried, if the first does not answer. */
const triesLimit = 3;

/**
 * Merges the histories of all live members, oldest first. Members send a digest of each log; IDs are listed once for each distinct digest,
 * and each entry is fetched once.
 */
export async function collectHistory(
  host: RolloutHost,
  sinceMs: number,
): Promise<{ readonly entries: HistoryEntry[]; readonly omitted: number }> {
  const digests = await askAll(host, 'historyDigests', { sinceMs });
  const entries = new Map<string, HistoryEntry>();
  const claimed = new Set<string>();

  async function fetchFrom(member: string, ids: readonly string[]): Promise<boolean> {
    const missing = claimed.size < collectedLimit ? ids.filter((id) => !claimed.has(id)) : [];
    for (const id of missing) claimed.add(id);
    for (let start = 0; start < missing.length; start += pageSizes.entries) {
      const page = missing.slice(start, start + pageSizes.entries);
      const { reply } = await host.ask(member, 'historyEntries', { ids: page });
      if (reply === undefined) {
        for (const id of missing.slice(start)) claimed.delete(id);
        return false;
      }
      for (const entry of reply) if (page.includes(entry.id)) entries.set(entry.id, entry);
    }
    return true;
  }

  for (const log of historyLogSchema.options) {
    const byDigest = new Map<string, string[]>();
    for (const [member, { [log]: digest }] of digests) {
      if (digest === undefined) continue;
      const members = byDigest.get(digest) ?? [];
      byDigest.set(digest, members);
      members.push(member);
    }
    const fetches = [...byDigest.values()].map(async (members) => {
      for (const member of members.slice(0, triesLimit)) {
        const { reply: ids } = await host.ask(member, 'historyIds', { sinceMs, log });
        if (ids !== undefined && (await fetchFrom(member, ids))) return;
      }
    });
    await Promise.all(fetches);
  }

  const sorted = [...entries.values()].sort((one, other) => one.endedMs - other.endedMs);
  return { entries: sorted.slice(-resultLimit), omitted: Math.max(0, sorted.length - resultLimit) };
}
