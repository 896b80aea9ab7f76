import { bool, showText, text } from '@tserf/command';
import { isOperationError } from '@tserf/core/internal';
import type { Instance } from '../instances/instance.js';
import { defineAwsCommand } from './common/client.js';
import { filterFlags } from './common/instances.js';

const addresses = {
  public: ({ publicAddress }: Instance) => publicAddress,
  private: ({ privateAddress }: Instance) => privateAddress,
  v6: ({ ipv6Address }: Instance) => ipv6Address,
};

export const command = defineAwsCommand({
  usage: 'aws ips [options]',
  description:
    'Prints the addresses of instances, one per line. Instances without an address of the selected type are skipped.',
  flags: {
    public: bool('Print public IPv4 addresses. This is the default.', false),
    private: bool('Private IPv4 addresses.', false),
    v6: bool('IPv6 addresses.', false),
    ...filterFlags,
    state: text('STATE', 'Only list instances in this state.', 'running'),
    'all-regions': bool('Search all regions.', false),
  },
  examples: [
    [
      'for host in $(tserf aws ips -cluster=lab); do ssh ubuntu@$host uptime; done',
      'Run a command on all instances in a cluster.',
    ],
  ],
  check: ({ flags }) =>
    [flags.public, flags.private, flags.v6].filter(Boolean).length > 1
      ? 'Expected only one of -public, -private and -v6.'
      : undefined,
  async run({ flags }, { tools, aws, signal }) {
    const kind = flags.private ? 'private' : flags.v6 ? 'v6' : 'public';
    const { cluster, state, 'all-regions': isEverywhere } = flags;
    const filter = { cluster, tags: new Map(flags.tag), states: [state] };
    const regions = isEverywhere ? await tools.listRegions(aws, signal) : [await aws.region()];
    const problems: string[] = [];
    const found = await Promise.all(
      regions.map(async (region) => {
        try {
          return await tools.listInstances(aws.inRegion(region), filter, signal);
        } catch (error) {
          // Organizations often block some regions, so an error in one region shouldn't hide the
          // results from the others.
          if (!isEverywhere || signal.aborted || !isOperationError(error)) throw error;
          problems.push(`${region}: ${error.message}`);
          return [];
        }
      }),
    );
    const rows = found.flatMap((instances, at) =>
      instances.flatMap((instance) => {
        const address = addresses[kind](instance);
        const { id, name = null } = instance;
        return address === undefined ? [] : [{ address, id, name, region: regions[at] ?? '' }];
      }),
    );
    const text = rows.map(({ address }) => address).join('\n') || undefined;
    const note = showText(problems.join('\n'));
    return { text, json: rows, note, exitCode: problems.length === 0 ? 0 : 1 };
  },
});
