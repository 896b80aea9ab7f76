import { canonicalIp, parseJoinAddress } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import { type FoundHost, isItself } from '../host-joiner.js';
import { findAddresses } from './find-addresses.js';

/** How many of the found hosts are contacted. They know the others. */
const hostLimit = 16;

/**
 * Finds other members by a provider. An address without a port gets the one of this node, because a cluster usually shares
 * one port.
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

/** Picks some hosts to contact. At random, so that not all members contact the same ones. */
export function someOf(hosts: readonly FoundHost[]): FoundHost[] {
  const rest = [...hosts];
  const some: FoundHost[] = [];
  while (some.length < hostLimit && rest.length > 0) {
    some.push(...rest.splice(Math.floor(Math.random() * rest.length), 1));
  }
  return some;
}
