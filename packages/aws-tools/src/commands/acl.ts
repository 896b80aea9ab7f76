import { commandTable, defineCommandGroup, formatTable, list, text, toJson } from '@tserf/command';
import { OperationError } from '@tserf/core/internal';
import { auditFlags, finishAudit } from './common/audit.js';
import { defineAwsCommand } from './common/client.js';
import { vpcFlag } from './common/flags.js';
import { defineList } from './common/list.js';

const aclAudit = defineAwsCommand({
  usage: 'aws acl audit [options]',
  description: [
    'Finds rules that keep members in different subnets from each other, and names them. Follows the rules in their order, for packets and for the answers to them.',
    'It also finds denials that have no effect, because another rule comes first.',
  ],
  flags: {
    cluster: text(
      'NAME',
      'Only traffic between the subnets with instances of this cluster. Default: between all subnets.',
    ),
    subnet: list('ID', 'Only the ACL of this subnet.'),
    ...auditFlags,
  },
  examples: [['tserf aws acl audit -cluster=lab -fix', 'See what keeps a cluster apart.']],
  async run({ flags }, { tools, aws, signal }) {
    const { vpc, cluster, subnet: subnets } = flags;
    const options = { vpc, cluster, subnets, gossipPort: flags['gossip-port'], signal };
    return finishAudit(await tools.auditAcls(aws, options), flags);
  },
});

const aclLs = defineList({
  usage: 'aws acl ls [options]',
  description: 'Lists the network ACLs of a region, with the number of their subnets and rules.',
  flags: vpcFlag,
  read: ({ tools, aws, signal }, { vpc }) => tools.listAcls(aws, vpc, signal),
  titles: ['ACL', 'VPC', 'DEFAULT', 'SUBNETS', 'IN', 'OUT'],
  row: ({ id, vpc, isDefault, subnets, rules }) => {
    const inbound = rules.filter(({ direction }) => direction === 'in').length;
    return [id, vpc, isDefault, subnets.length, inbound, rules.length - inbound];
  },
});

const aclShow = defineAwsCommand({
  usage: 'aws acl show [options] acl',
  description:
    'Shows the rules of a network ACL. For each direction, the first one that matches a packet decides.',
  async run({ args: [id = ''] }, { tools, aws, signal }) {
    const found = (await tools.listAcls(aws, undefined, signal)).find((acl) => acl.id === id);
    if (found === undefined) {
      const remedy = '"tserf aws acl ls" lists all of the region';
      throw new OperationError('NOT_FOUND', `there is no network ACL "${id}"`, { remedy });
    }
    const rows = (['in', 'out'] as const).flatMap((direction) => [
      ...found.rules
        .filter((rule) => rule.direction === direction)
        .map((rule) => [direction, rule.number, tools.aclRuleText(rule)]),
      [direction, '*', 'deny the rest'],
    ]);
    return { text: formatTable(['DIRECTION', 'NUMBER', 'RULE'], rows), json: toJson(found) };
  },
});

export const command = defineCommandGroup({
  name: 'aws acl',
  description:
    'Looks after network ACLs. They filter what enters and leaves a subnet, packet by packet: the matching rule with the lowest number decides, and answers need a rule of their own.',
  commands: commandTable({
    audit: ['Finds rules that keep members in different subnets apart', async () => aclAudit],
    ls: ['Lists network ACLs', async () => aclLs],
    show: ['Shows the rules of a network ACL in their order', async () => aclShow],
  }),
});
