import { commandTable, defineCommandGroup, formatTable, toJson } from '@tserf/command';
import { defineAwsCommand } from './common/client.js';
import { defineList } from './common/list.js';

const lcLs = defineList({
  usage: 'aws lc ls [options]',
  description:
    'Lists launch configurations, which older Auto Scaling groups use to create instances. AWS has deprecated them, so use launch templates for new groups.',
  read: ({ tools, aws, signal }) => tools.listLaunchConfigurations(aws, signal),
  titles: ['NAME', 'IMAGE', 'TYPE', 'KEY'],
  row: ({ name, image, instanceType, key }) => [name, image, instanceType, key],
});

export const lc = defineCommandGroup({
  name: 'aws lc',
  description: 'Shows launch configurations, the predecessor of launch templates.',
  commands: commandTable({ ls: ['Lists launch configurations', async () => lcLs] }),
});

const asgLs = defineList({
  usage: 'aws asg ls [options]',
  description: 'Lists Auto Scaling groups, with their instance counts and size limits.',
  read: ({ tools, aws, signal }) => tools.listScalingGroups(aws, signal),
  titles: ['NAME', 'HEALTHY', 'DESIRED', 'MIN', 'MAX', 'TEMPLATE'],
  row: ({ name, instances, desired, min, max, launchTemplate }) => {
    const healthy = instances.filter(({ isHealthy }) => isHealthy).length;
    return [name, healthy, desired, min, max, launchTemplate];
  },
});

const asgShow = defineAwsCommand({
  usage: 'aws asg show [options] name',
  description: 'Shows the instances in an Auto Scaling group.',
  async run({ args: [name = ''] }, { tools, aws, signal }) {
    const group = await tools.findScalingGroup(aws, name, signal);
    const titles = ['INSTANCE', 'ZONE', 'STATE', 'HEALTHY'];
    const rows = group.instances.map((each) => [each.id, each.zone, each.state, each.isHealthy]);
    return { text: formatTable(titles, rows), json: toJson(group) };
  },
});

export const asg = defineCommandGroup({
  name: 'aws asg',
  description: 'Shows Auto Scaling groups, which keep a set number of instances running.',
  commands: commandTable({
    ls: ['Lists Auto Scaling groups', async () => asgLs],
    show: ['Shows the instances in a group', async () => asgShow],
  }),
});
