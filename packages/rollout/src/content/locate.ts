import type { HandlerContext } from '@tserf/agent/plugin';
import type { ContentState } from '../protocol/content.js';

export interface LocateHost extends Pick<HandlerContext, 'members' | 'self'> {
  /** Resolves to the replies that came in time, by member. A member without the plugin counts as `missing`. */
  askHolders(
    members: readonly string[],
    manifest: string,
  ): Promise<ReadonlyMap<string, ContentState>>;
}

export interface LocateOptions {
  /** Members that are not asked. */
  readonly except?: ReadonlySet<string>;
  /** Whether holders count that would not send the files to this node. */
  readonly includesRestricted?: boolean;
}

/** The first question goes to few members, because usually most of them have the files. Each further one goes to twice as many. */
const widths = { first: 16, largest: 128 };

const holdersLimit = 5;

/** Some live members that have all files of a manifest, chosen at random so that the load is spread. Empty if there is none. */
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
    // Finding nobody fails a rollout, so one lost reply must not decide that.
    for (const name of asked.filter((each) => !states.has(each) && !retried.has(each))) {
      retried.add(name);
      candidates.push(name);
    }
    width = Math.min(widths.largest, 2 * width);
  }
  return [];
}
