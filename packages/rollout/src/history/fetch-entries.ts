import {
  type HistoryDigests,
  type HistoryEntry,
  type HistoryLog,
  historyLogSchema,
} from '../protocol/history.js';
import { type MessageInput, type MessageReply, pageSizes } from '../protocol/messages.js';

/**
 * Maximum number of entries to fetch. This limits the memory that members can make this node use by
 * sending fabricated histories.
 */
const fetchedLimit = 50_000;

/** Maximum number of members to try for each distinct log. */
const triesLimit = 3;

/** One version of a history log, and the members that have it. */
export interface DistinctLog {
  readonly log: HistoryLog;
  readonly digest: string;
  readonly members: readonly string[];
}

/** Queries one member. Resolves to undefined if there is no valid reply. */
export type AskForHistory = <Name extends 'historyIds' | 'historyEntries'>(
  member: string,
  name: Name,
  input: MessageInput<Name>,
) => Promise<MessageReply<Name> | undefined>;

export interface FetchOptions {
  /** Entries that finished before this time (in milliseconds since the epoch) are omitted. */
  readonly sinceMs: number;
  /** The IDs of the entries that the caller already has. */
  readonly known?: Iterable<string>;
}

/** Groups members by the digests of their logs. Rollout logs come before reconciliation logs. */
export function distinctLogs(
  digests: readonly (readonly [member: string, digests: HistoryDigests])[],
): DistinctLog[] {
  return historyLogSchema.options.flatMap((log) => {
    const byDigest = new Map<string, string[]>();
    for (const [member, { [log]: digest }] of digests) {
      if (digest === undefined) continue;
      const members = byDigest.get(digest) ?? [];
      byDigest.set(digest, members);
      members.push(member);
    }
    return [...byDigest].map(([digest, members]) => ({ log, digest, members }));
  });
}

/**
 * Fetches the entries of history logs. One member lists the IDs in each log, and each entry is
 * transferred only once, even if several logs contain it. Never rejects unless `ask` does.
 *
 * @returns The new entries in no particular order, and the logs that could not be fetched
 *   completely.
 */
export async function fetchEntries(
  ask: AskForHistory,
  logs: readonly DistinctLog[],
  { sinceMs, known = [] }: FetchOptions,
): Promise<{ readonly entries: HistoryEntry[]; readonly failed: DistinctLog[] }> {
  const entries = new Map<string, HistoryEntry>();
  const claimed = new Set(known);

  async function fetchFrom(member: string, ids: readonly string[]): Promise<boolean> {
    const missing = claimed.size < fetchedLimit ? ids.filter((id) => !claimed.has(id)) : [];
    for (const id of missing) claimed.add(id);
    for (let start = 0; start < missing.length; start += pageSizes.entries) {
      const page = missing.slice(start, start + pageSizes.entries);
      const reply = await ask(member, 'historyEntries', { ids: page });
      if (reply === undefined) {
        for (const id of missing.slice(start)) claimed.delete(id);
        return false;
      }
      for (const entry of reply) if (page.includes(entry.id)) entries.set(entry.id, entry);
    }
    return true;
  }

  async function fetchLog(distinct: DistinctLog): Promise<DistinctLog | undefined> {
    for (const member of distinct.members.slice(0, triesLimit)) {
      const ids = await ask(member, 'historyIds', { sinceMs, log: distinct.log });
      if (ids !== undefined && (await fetchFrom(member, ids))) return undefined;
    }
    return distinct;
  }

  const failed = (await Promise.all(logs.map(fetchLog))).filter((log) => log !== undefined);
  return { entries: [...entries.values()], failed };
}
