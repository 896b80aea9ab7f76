import type { HandlerContext } from '@tserf/agent/plugin';
import type { FileRef, FileState } from '../protocol/file-ref.js';

export interface LocateHost extends Pick<HandlerContext, 'members' | 'self'> {
  /** Resolves to the replies that came in time, by member. */
  askHolders(members: readonly string[], file: FileRef): Promise<ReadonlyMap<string, FileState>>;
}

/** The first question goes to few members, because usually most of them have the file. Each further one goes to twice as many. */
const widths = { first: 16, largest: 128 };

const holdersLimit = 5;

/** Some live members that have the whole file, chosen at random so that the load is spread. Empty if there is none. */
export async function findHolders(host: LocateHost, file: FileRef): Promise<string[]> {
  const others = host
    .members()
    .filter(({ name, status }) => status === 'alive' && name !== host.self.name)
    .map(({ name }) => ({ name, rank: Math.random() }))
    .sort((one, other) => one.rank - other.rank)
    .map(({ name }) => name);
  for (let width = widths.first; others.length > 0; width = Math.min(widths.largest, 2 * width)) {
    const states = await host.askHolders(others.splice(0, width), file);
    const holders = [...states].flatMap(([name, state]) => (state === 'complete' ? name : []));
    if (holders.length > 0) return holders.slice(0, holdersLimit);
  }
  return [];
}
