import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { errorCode } from '@tserf/agent/experimental';

/** Says so if a domain doesn't lead to this machine. Behind NAT or a CDN, that is no fault. */
export async function dnsHint(domain: string, advertised: string): Promise<string | undefined> {
  // Browsers resolve these names themselves (RFC 6761).
  if (/(^|\.)localhost$/.test(domain)) return undefined;
  try {
    const found = (await lookup(domain, { all: true })).map(({ address }) => address).sort();
    const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
    const own = [advertised, ...interfaces.map(({ address }) => address)];
    // Debian gives the machine's own name the address 127.0.1.1.
    if (found.some((address) => own.includes(address) || address.startsWith('127.')))
      return undefined;
    return `its name resolves to ${found[0]}, which is not this server (fine behind NAT or a CDN)`;
  } catch (error) {
    return errorCode(error) === 'ENOTFOUND'
      ? 'its name does not resolve (add a DNS record for this server)'
      : 'its name could not be looked up';
  }
}
