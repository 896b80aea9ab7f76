import { askMembers, type HandlerContext } from '@tserf/agent/plugin';
import type { ContentState, HolderSearch } from '../protocol/content.js';

export interface LocateHost extends Pick<HandlerContext, 'members' | 'self'> {
  /** The nodes that the inventory lists with the plugin. Any other member may run Serf. */
  peers(): Promise<readonly string[]>;
  /**
   * Asks members whether they have a manifest's files, and yields the replies that arrive in time.
   * A member without the plugin counts as `missing`.
   */
  askHolders(
    members: readonly string[],
    manifest: string,
  ): AsyncIterable<{ readonly from: string; readonly state: ContentState }>;
}

export interface LocateOptions {
  /** Members to skip. */
  readonly except?: ReadonlySet<string>;
  /** Whether to include members that have the files but would refuse to send them to this node. */
  readonly includesRestricted?: boolean;
}

/**
 * Number of members to ask per query. The first query goes to only a few, because most members
 * usually have the files. Each subsequent query goes to twice as many.
 */
const widths = { first: 16, largest: 128 };

const holdersLimit = 5;

/**
 * Returns up to five live members that have all of a manifest's files, chosen at random to spread
 * the load.
 */
export async function findHolders(
  host: LocateHost,
  manifest: string,
  { except, includesRestricted = false }: LocateOptions = {},
): Promise<HolderSearch> {
  const candidates = host
    .members()
    .filter(({ name, status }) => status === 'alive' && name !== host.self.name)
    .filter(({ name }) => !except?.has(name))
    .map(({ name }) => ({ name, rank: Math.random() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ name }) => name);
  const holders = new Set<string>();
  async function* ask(nodes: readonly string[]) {
    // Once there is a holder, silent members aren't worth another try.
    if (holders.size > 0) return;
    for await (const reply of host.askHolders(nodes, manifest)) {
      const { from, state } = reply;
      if (state === 'complete' || (state === 'restricted' && includesRestricted)) holders.add(from);
      yield reply;
    }
  }
  const silent: string[] = [];
  let width = widths.first;
  while (candidates.length > 0) {
    const asked = candidates.splice(0, width);
    silent.push(...(await askMembers(asked, ask, { tries: 2 })).silent);
    const found = asked.filter((name) => holders.has(name));
    if (found.length > 0) return { holders: found.slice(0, holdersLimit), unknown: [] };
    width = Math.min(widths.largest, 2 * width);
  }
  const peers = new Set(await host.peers());
  return { holders: [], unknown: silent.filter((name) => peers.has(name)).sort() };
}
