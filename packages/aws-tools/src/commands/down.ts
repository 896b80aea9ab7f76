import { bool, duration, isConfirmed, printLine, showValue, text, yesFlag } from '@tserf/command';
import { alignColumns } from '@tserf/command/experimental';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import type { ClusterParts } from '../cluster/find.js';
import { defineAwsCommand } from './common/client.js';

export const command = defineAwsCommand({
  usage: 'aws down [options]',
  description:
    'Removes a cluster: its Auto Scaling groups, instances, Elastic IP addresses, key pairs and security groups. Only resources whose tserf:cluster tag names this cluster are affected.',
  flags: {
    cluster: text('NAME', 'The cluster to remove.'),
    ...yesFlag,
    'dry-run': bool(
      'Only list what would be removed, and check that you are allowed to terminate the instances.',
      false,
    ),
    timeout: duration(
      'DURATION',
      'How long to wait for the instances to terminate. Default: 10m.',
      600_000,
    ),
    ...progressFlag,
  },
  examples: [['tserf aws down -cluster=lab', 'Remove a cluster.']],
  check: ({ flags }) => (flags.cluster === undefined ? 'missing option: -cluster' : undefined),
  async run({ flags, io }, { tools, aws, nameAccount, signal }) {
    const { cluster = '' } = flags;
    await nameAccount();
    const parts = await tools.findClusterParts(aws, cluster, signal);
    const rows = partRows(parts);
    const json = rows.map(([kind = '', id = '', name = '']) => ({ kind, id, name }));
    const table = alignColumns(rows.map((row) => row.map(showValue)));
    if (rows.length === 0)
      return { text: `No resources found for "${cluster}".`, json: { removed: [] } };
    if (flags['dry-run']) {
      const live = parts.instances.filter(({ state }) => state !== 'terminated');
      await tools.changeInstances(aws, 'terminate', live, { isDryRun: true });
      return { text: table, json: { would_remove: json } };
    }
    printLine(io.stderr, table);
    if (!(await isConfirmed(io, 'Remove these resources?', flags.yes))) return 1;
    const options = { signal, timeoutMs: flags.timeout, onStep: stepPrinter(io, flags.progress) };
    await tools.removeClusterParts(aws, parts, options);
    return { text: `Removed "${cluster}".`, json: { removed: json } };
  },
});

function partRows(parts: ClusterParts): readonly (readonly string[])[] {
  const { scalingGroups, instances, addresses, keys, securityGroups } = parts;
  return [
    ...scalingGroups.map(({ name }) => ['scaling group', name, name]),
    ...instances
      .filter(({ state }) => state !== 'terminated')
      .map(({ id, name = '-' }) => ['instance', id, name]),
    ...addresses.map(({ id, address }) => ['elastic address', id, address]),
    ...keys.map(({ id, name }) => ['key pair', id, name]),
    ...securityGroups.map(({ id, name }) => ['security group', id, name]),
  ];
}
