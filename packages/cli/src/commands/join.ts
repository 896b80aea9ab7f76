import type { RpcClient } from '@tserf/command';
import { bool, defineAgentCommand } from '@tserf/command';
import { joinHostPort } from '@tserf/core/internal';

export const command = defineAgentCommand({
  usage: 'join [options] address ...',
  description:
    'Makes the agent join the cluster that the members at these addresses belong to. One reachable member is enough; specify several in case one is down.',
  flags: { replay: bool('Also deliver user events from before the join.', false) },
  examples: [
    ['tserf join 10.0.0.5 10.0.0.6:7946', 'Contact two members. The default port is 7946.'],
    ["tserf join 'provider=dns name=seeds.example.com'", 'Find members through DNS.'],
  ],
  failure: 'Error joining the cluster',
  async run({ args, flags }, client) {
    const needsProvider = args.some((text) => text.includes('provider='));
    const addresses = needsProvider ? await findMembers(client, args) : args;
    const contacted = await client.join(addresses, { replay: flags.replay });
    const text = `Successfully joined cluster by contacting ${contacted} nodes.`;
    return { text, json: { contacted } };
  },
});

/**
 * Resolves addresses such as `provider=aws …` to member addresses, excluding the agent's own. The
 * CLI runs the provider because an agent must not execute files named by a client.
 *
 * @throws {ProviderError}
 */
async function findMembers(
  client: RpcClient,
  addresses: readonly string[],
): Promise<readonly string[]> {
  // Imported lazily, because loading it takes longer than the rest of the command.
  const { findAddresses, isProviderAddress, ProviderError } = await import('@tserf/agent');
  const stray = addresses.find((text) => text.includes('=') && !isProviderAddress(text));
  if (stray !== undefined)
    throw new ProviderError("put the whole address in quotes: 'provider=… KEY=VALUE'");
  const own = await ownAddresses(client);
  const found = await Promise.all(
    addresses.map(async (text) =>
      isProviderAddress(text)
        ? (await findAddresses(text)).filter((address) => !own.includes(address))
        : [text],
    ),
  );
  if (found.flat().length === 0) throw new ProviderError('no other member found');
  return found.flat();
}

/** Returns the agent's address, with and without its port. */
async function ownAddresses(client: RpcClient): Promise<readonly string[]> {
  const { agent } = await client.stats();
  const self = (await client.members()).find(({ name }) => name === agent?.['name']);
  return self === undefined ? [] : [joinHostPort(self.address, self.port), self.address];
}
