import type { HandlerContext } from '@tserf/agent/plugin';
import type { ContentState } from '../protocol/content.js';

export interface LocateHost extends Pick<HandlerContext, 'members' | 'self'> {
  /**
   * Asks members whether they have a manifest's files. Resolves to the replies that arrived in
   * time, keyed by member name. A member without the plugin counts as `missing`.
   */
  askHolders(
    members: readonly string[],
    manifest: string,
  ): Promise<ReadonlyMap<string, ContentState>>;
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
): Promise<string[]> {
  const candidates = host
    .members()
    .filter(({ name, status }) => status === 'alive' && name !== host.self.name)
    .filter(({ name }) => !except?.has(name))
    .map(({ name }) => ({ name, rank: Math.random() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ name }) => name);
  const isHolder = (state: ContentState | undefined) =>
    state === 'complete' || (state === 'restricted' && includesRestricted);
  const retried = new Set<string>();
  let width = widths.first;
  while (candidates.length > 0) {
    const asked = candidates.splice(0, width);
    const states = await host.askHolders(asked, manifest);
    const holders = asked.filter((name) => isHolder(states.get(name)));
    if (holders.length > 0) return holders.slice(0, holdersLimit);
    // Retry each unresponsive member once. The rollout fails if no holder is found, and a single
    // lost reply should not be enough to cause that.
    for (const name of asked.filter((each) => !states.has(each) && !retried.has(each))) {
      retried.add(name);
      candidates.push(name);
    }
    width = Math.min(widths.largest, 2 * width);
  }
  return [];
}
