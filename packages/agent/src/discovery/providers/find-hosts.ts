import { networkInterfaces } from 'node:os';
import { canonicalIp, parseJoinAddress } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import type { FoundHost } from '../host-joiner.js';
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

function isItself(
  { host, port }: FoundHost,
  { local, bindAddress }: Pick<Agent, 'local' | 'bindAddress'>,
): boolean {
  if (host === local.address && port === local.port) return true;
  if (port !== bindAddress.port) return false;
  if (!['0.0.0.0', '::'].includes(bindAddress.host)) return host === bindAddress.host;
  return Object.values(networkInterfaces())
    .flat()
    .some((own) => own !== undefined && canonicalIp(own.address) === host);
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
