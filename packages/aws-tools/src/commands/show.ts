import { showValue, toJson } from '@tserf/command';
import { alignColumns } from '@tserf/command/experimental';
import type { Instance } from '../instances/instance.js';
import { defineAwsCommand } from './common/client.js';
import { checkSelection, clusterFlag, selectionOf } from './common/instances.js';

export const command = defineAwsCommand({
  usage: 'aws show [options] [instance ...]',
  description: 'Shows instance details, including addresses, network, key pair and tags.',
  flags: { ...clusterFlag },
  examples: [['tserf aws show lab-001', 'Look up an instance by name.']],
  check: checkSelection,
  async run(context, { tools, aws, signal }) {
    const instances = await tools.findInstances(aws, selectionOf(context), signal);
    const text = instances.map(details).join('\n\n');
    return { text: text || 'There are no instances.', json: toJson(instances) };
  },
});

function details({ tags, securityGroups, ...instance }: Instance): string {
  const fields = Object.entries(toJson(instance) ?? {});
  const rows = [
    ...fields.map(([field, value]) => [field.replaceAll('_', ' '), `${value ?? ''}`]),
    ['security groups', securityGroups.join(' ')],
    ...[...tags].map(([key, value]) => ['tag', `${key}=${value}`]),
  ];
  return alignColumns(rows.map(([field = '', value = '']) => [field, showValue(value || '-')]));
}
