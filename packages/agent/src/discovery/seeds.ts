import { AddressError, joinHostPort, parseJoinAddress, Resolver } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import { isProviderAddress, maskSecrets, ProviderError } from '../node/provider-address.js';
import { type FoundHost, isItself } from './host-joiner.js';

type SeededAgent = Pick<Agent, 'local' | 'bindAddress'>;

/** The resolved seeds. Both lists are empty if the seeds resolve only to the agent itself. */
export interface OtherSeeds {
  /** In `host:port` form. */
  readonly addresses: readonly string[];
  /** One message for each seed that could not be resolved. */
  readonly problems: readonly string[];
}

const resolver = new Resolver();

/** Whether the agent knows another member, in any state. */
export function hasMetOthers(agent: Pick<Agent, 'members'>): boolean {
  return agent.members().length > 1;
}

/** Resolves entries of `start_join` and `retry_join`, excluding the agent's own addresses. */
export async function findOtherSeeds(
  agent: SeededAgent,
  entries: readonly string[],
  signal: AbortSignal,
): Promise<OtherSeeds> {
  const problems: string[] = [];
  const found = entries.map(async (entry) => {
    try {
      const listed = isProviderAddress(entry) ? await askProvider(entry, signal) : [entry];
      if (listed.length === 0) problems.push(`${maskSecrets(entry)}: no member found`);
      return (await Promise.all(listed.map((address) => resolve(address, agent)))).flat();
    } catch (error) {
      if (!(error instanceof ProviderError || error instanceof AddressError)) throw error;
      problems.push(error.message);
      return [];
    }
  });
  const others = (await Promise.all(found)).flat().filter((host) => !isItself(host, agent));
  return { addresses: others.map(({ host, port }) => joinHostPort(host, port)), problems };
}

async function askProvider(entry: string, signal: AbortSignal): Promise<readonly string[]> {
  // Imported lazily, because most agents don't need it.
  const { findAddresses } = await import('./providers/find-addresses.js');
  return findAddresses(entry, { signal });
}

async function resolve(address: string, { bindAddress }: SeededAgent): Promise<FoundHost[]> {
  const { host, port } = parseJoinAddress(address, bindAddress.port);
  return (await resolver.addressesOf(host)).map((each) => ({ host: each, port }));
}
