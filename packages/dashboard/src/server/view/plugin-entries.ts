import { type TimelineEntry, timelineQuery } from '@tserf/agent/experimental';
import { entryId } from '@tserf/agent/http';
import type { Entry } from '../../api/schemas.js';
import { askNode, type QueryHost } from './survey.js';

const limits = {
  /**
   * Total size of all entries, as JSON. Each node gets an equal share, so a noisy one displaces
   * only its own older entries.
   */
  characters: 4_000_000,
  concurrentFetches: 16,
  /**
   * An entry dated further in the future gets its arrival time instead. Otherwise, it would stay at
   * the top of the timeline.
   */
  clockSkewMs: 60_000,
};

interface StoredEntry {
  readonly entry: Entry;
  readonly characters: number;
}

/**
 * Collects the timeline entries that plugins have added on any node. They are kept if the node
 * fails or restarts.
 */
export class PluginEntries {
  readonly #host: QueryHost;
  /** Keyed by node, then by the node's ID for the entry. Oldest first. */
  readonly #byNode = new Map<string, Map<string, StoredEntry>>();
  /**
   * Each node's newest announced ID at the last fetch attempt, and whether the fetch succeeded.
   * Least recently attempted first.
   */
  readonly #attempts = new Map<string, { readonly id: string; isFetched: boolean }>();
  readonly #fetching = new Map<string, Promise<void>>();

  constructor(host: QueryHost) {
    this.#host = host;
  }

  get entries(): Entry[] {
    return [...this.#byNode.values()].flatMap((stored) =>
      [...stored.values()].map(({ entry }) => entry),
    );
  }

  /**
   * Fetches from the nodes that have new entries. Never rejects.
   *
   * @param newestIds The ID of the newest entry of each node that has any.
   */
  async fetch(newestIds: ReadonlyMap<string, string>): Promise<void> {
    this.#forgetRemovedMembers();
    // Fetch from the nodes in turn, so that nodes that never reply or always have new entries
    // cannot starve the others.
    const turns = new Map([...this.#attempts.keys()].map((node, turn) => [node, turn]));
    const due = [...newestIds]
      .filter(([node, id]) => {
        const attempt = this.#attempts.get(node);
        return !this.#fetching.has(node) && !(attempt?.id === id && attempt.isFetched);
      })
      .sort(([a], [b]) => (turns.get(a) ?? -1) - (turns.get(b) ?? -1));
    for (const [node, id] of due.slice(0, limits.concurrentFetches - this.#fetching.size))
      this.#fetching.set(node, this.#fetchFrom(node, id));
    await Promise.all(this.#fetching.values());
  }

  async #fetchFrom(node: string, newestId: string): Promise<void> {
    const attempt = { id: newestId, isFetched: false };
    this.#attempts.delete(node);
    this.#attempts.set(node, attempt);
    const reported = await askNode(this.#host, timelineQuery, {}, node);
    this.#fetching.delete(node);
    if (reported === undefined) return;
    attempt.isFetched = true;
    const stored = this.#byNode.get(node) ?? new Map<string, StoredEntry>();
    for (const each of reported) {
      const entry = stored.get(each.id)?.entry ?? entryOf(each, node);
      // Delete and reinsert the entry, so that the map stays in order even if the node resends
      // older entries that were already evicted.
      stored.delete(each.id);
      stored.set(each.id, { entry, characters: JSON.stringify(entry).length });
    }
    this.#byNode.set(node, stored);
    this.#evict();
  }

  #evict(): void {
    const share = limits.characters / this.#byNode.size;
    for (const stored of this.#byNode.values()) {
      let total = 0;
      for (const [id, { characters }] of [...stored].reverse()) {
        total += characters;
        if (total > share) stored.delete(id);
      }
    }
  }

  #forgetRemovedMembers(): void {
    const members = new Set(this.#host.members().map(({ name }) => name));
    for (const byNode of [this.#attempts, this.#byNode])
      for (const node of byNode.keys()) if (!members.has(node)) byNode.delete(node);
  }
}

export function entryOf(reported: TimelineEntry, node: string): Entry {
  const { id, atMs, handler, title, level, nodes, by, details } = reported;
  const at = atMs > Date.now() + limits.clockSkewMs ? Date.now() : atMs;
  return {
    // Including the node in the ID and the facts keeps a member from overwriting or forging
    // another's entries.
    id: entryId(at, `${id}-${node}`),
    at,
    kind: 'plugin',
    type: level,
    name: handler,
    title,
    nodes,
    by,
    facts: { ...details, 'Reported by': `${handler} on ${node}` },
  };
}
