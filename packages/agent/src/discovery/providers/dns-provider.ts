import { lookup, Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { joinHostPort } from '@tserf/core/internal';
import * as z from 'zod';
import type { JoinProvider } from '../../node/provider-address.js';

const options = z.strictObject({
  name: z.string('is missing').min(1, 'is empty'),
  /** Name server to query, as `IP` or `IP:PORT`. */
  server: z.string().optional(),
});

/**
 * Finds members in DNS. A name that starts with an underscore (`_serf._tcp.example.com`) is looked
 * up as an SRV record, and any other name as a host.
 */
export const dnsProvider: JoinProvider<z.output<typeof options>> = {
  options,
  async resolve({ name, server }, signal) {
    const resolver = new Resolver({ timeout: 2_000, tries: 3 });
    if (server !== undefined) resolver.setServers([server]);
    const stop = () => resolver.cancel();
    signal.addEventListener('abort', stop);
    try {
      // Prefer the system resolver, which also reads the hosts file, unless a custom name server is
      // configured.
      const addressesOf = (host: string) =>
        server === undefined ? askSystem(host) : askServer(host, resolver);
      if (!name.startsWith('_')) return await addressesOf(name);
      const services = await resolver.resolveSrv(name);
      const found = services.map(async ({ name: host, port }) =>
        (await addressesOf(host)).map((address) => joinHostPort(address, port)),
      );
      return await anyOf(found);
    } catch (error) {
      throw new Error(problemOf(error), { cause: error });
    } finally {
      signal.removeEventListener('abort', stop);
    }
  },
};

async function askSystem(host: string): Promise<string[]> {
  return (await lookup(host, { all: true })).map(({ address }) => address);
}

function askServer(host: string, resolver: Resolver): Promise<string[]> {
  if (isIP(host) !== 0) return Promise.resolve([host]);
  return anyOf([resolver.resolve4(host), resolver.resolve6(host)]);
}

/** Concatenates the results of the successful lookups. Rejects if they all failed. */
async function anyOf(questions: readonly Promise<readonly string[]>[]): Promise<string[]> {
  const answers = await Promise.allSettled(questions);
  const found = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
  const failed = answers.find(({ status }) => status === 'rejected');
  if (found.length === 0 && failed?.status === 'rejected') throw failed.reason;
  return found;
}

/** Replaces Node.js's cryptic messages, such as `queryA ENOTFOUND seeds.example.com`. */
function problemOf(error: unknown): string {
  const { code = '', hostname, message } = error as NodeJS.ErrnoException & { hostname?: string };
  if (['ENOTFOUND', 'ENODATA'].includes(code)) return `no address found for '${hostname}'`;
  if (['EAI_AGAIN', 'ETIMEOUT', 'ECONNREFUSED'].includes(code)) return 'no name server responded';
  return message;
}
