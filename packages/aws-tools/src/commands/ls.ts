import { list, toJson } from '@tserf/command';
import { defineAwsCommand } from './common/client.js';
import { filterFlags, instanceTable } from './common/instances.js';

export const command = defineAwsCommand({
  usage: 'aws ls [options]',
  description:
    'Lists the instances in a region, including those not launched by tserf. Terminated instances are hidden unless you select them with -state.',
  flags: {
    ...filterFlags,
    state: list('STATE', 'Only list instances in this state, such as running.'),
  },
  examples: [['tserf aws ls -cluster=lab', 'List the instances in a cluster.']],
  async run({ flags }, { tools, aws, signal }) {
    const { cluster, state } = flags;
    const tags = new Map(flags.tag);
    const states = state.length === 0 ? undefined : state;
    const instances = await tools.listInstances(aws, { cluster, tags, states }, signal);
    return { text: instanceTable(instances), json: toJson(instances) };
  },
});
