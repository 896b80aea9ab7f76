import { commandTable, defineCommandGroup, formatTable, toJson } from '@tserf/command';
import { defineAwsCommand } from './common/client.js';
import { defineList } from './common/list.js';

const lcLs = defineList({
  usage: 'aws lc ls [options]',
  description:
    'Lists launch configurations, from which older scaling groups make instances. Use launch templates for new ones: AWS no longer develops launch configurations.',
  read: ({ tools, aws, signal }) => tools.listLaunchConfigurations(aws, signal),
  titles: ['NAME', 'IMAGE', 'TYPE', 'KEY'],
  row: ({ name, image, instanceType, key }) => [name, image, instanceType, key],
});

export const lc = defineCommandGroup({
  name: 'aws lc',
  description: 'Shows launch configurations, the older form of launch templates.',
  commands: commandTable({ ls: ['Lists launch configurations', async () => lcLs] }),
});

const asgLs = defineList({
  usage: 'aws asg ls [options]',
  description: 'Lists scaling groups, with the number of their instances and its limits.',
  read: ({ tools, aws, signal }) => tools.listScalingGroups(aws, signal),
  titles: ['NAME', 'HEALTHY', 'DESIRED', 'MIN', 'MAX', 'MADE FROM'],
  row: ({ name, instances, desired, min, max, madeFrom }) => {
    const healthy = instances.filter(({ isHealthy }) => isHealthy).length;
    return [name, healthy, desired, min, max, madeFrom];
  },
});

const asgShow = defineAwsCommand({
  usage: 'aws asg show [options] name',
  description: 'Shows the instances of a scaling group.',
  async run({ args: [name = ''] }, { tools, aws, signal }) {
    const group = await tools.findScalingGroup(aws, name, signal);
    const titles = ['INSTANCE', 'ZONE', 'STATE', 'HEALTHY'];
    const rows = group.instances.map((each) => [each.id, each.zone, each.state, each.isHealthy]);
    return { text: formatTable(titles, rows), json: toJson(group) };
  },
});

export const asg = defineCommandGroup({
  name: 'aws asg',
  description: 'Shows scaling groups, which keep a number of instances running.',
  commands: commandTable({
    ls: ['Lists scaling groups', async () => asgLs],
    show: ['Shows the instances of a group', async () => asgShow],
  }),
});
