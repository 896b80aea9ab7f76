import { canonicalIp, parseJoinAddress } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import { type FoundHost, isItself } from '../host-joiner.js';
import { findAddresses } from './find-addresses.js';

/** Maximum number of discovered hosts to contact. The rest are learned through gossip. */
const hostLimit = 16;

/**
 * Discovers other members with a provider. Addresses without a port get this node's port, because a
 * cluster usually uses the same port throughout.
 *
 * @throws {ProviderError}
 */
export async function findHosts(
  agent: Pick<Agent, 'local' | 'bindAddress'>,
  text: string,
  signal: AbortSignal,
): Promise<FoundHost[]> {
  const found = (await findAddresses(text, { signal })).map((address) => {
    const { host, port } = parseJoinAddress(address, agent.bindAddress.port);
    return { host: canonicalIp(host) ?? host, port };
  });
  return found.filter((host) => !isItself(host, agent));
}

/** Picks hosts to contact at random, so that members don't all contact the same ones. */
export function someOf(hosts: readonly FoundHost[]): FoundHost[] {
  const rest = [...hosts];
  const some: FoundHost[] = [];
  while (some.length < hostLimit && rest.length > 0) {
    some.push(...rest.splice(Math.floor(Math.random() * rest.length), 1));
  }
  return some;
}
