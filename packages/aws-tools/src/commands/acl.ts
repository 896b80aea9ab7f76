import { commandTable, defineCommandGroup, formatTable, list, text, toJson } from '@tserf/command';
import { OperationError } from '@tserf/core/internal';
import { auditFlags, finishAudit } from './common/audit.js';
import { defineAwsCommand } from './common/client.js';
import { vpcFlag } from './common/flags.js';
import { defineList } from './common/list.js';

const aclAudit = defineAwsCommand({
  usage: 'aws acl audit [options]',
  description: [
    'Finds rules that block traffic between members in different subnets. The rules are evaluated in order, for both requests and return traffic.',
    'Also finds deny rules that have no effect because an earlier rule matches first.',
  ],
  flags: {
    cluster: text(
      'NAME',
      'Only check traffic between subnets that contain instances of this cluster. Default: all subnets.',
    ),
    subnet: list('ID', 'Only check the ACL of this subnet.'),
    ...auditFlags,
  },
  examples: [
    ['tserf aws acl audit -cluster=lab -fix', 'Find out what blocks gossip in a cluster.'],
  ],
  async run({ flags }, { tools, aws, signal }) {
    const { vpc, cluster, subnet: subnets } = flags;
    const options = { vpc, cluster, subnets, gossipPort: flags['gossip-port'], signal };
    return finishAudit(await tools.auditAcls(aws, options), flags);
  },
});

const aclLs = defineList({
  usage: 'aws acl ls [options]',
  description: 'Lists the network ACLs in a region, with their subnet and rule counts.',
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
    'Shows the rules of a network ACL. For each direction, the first matching rule applies.',
  async run({ args: [id = ''] }, { tools, aws, signal }) {
    const found = (await tools.listAcls(aws, undefined, signal)).find((acl) => acl.id === id);
    if (found === undefined) {
      const remedy = '"tserf aws acl ls" lists the ACLs in the region';
      throw new OperationError('NOT_FOUND', `there is no network ACL "${id}"`, { remedy });
    }
    const rows = (['in', 'out'] as const).flatMap((direction) => [
      ...found.rules
        .filter((rule) => rule.direction === direction)
        .map((rule) => [direction, rule.number, tools.aclRuleText(rule)]),
      [direction, '*', 'deny everything else'],
    ]);
    return { text: formatTable(['DIRECTION', 'NUMBER', 'RULE'], rows), json: toJson(found) };
  },
});

export const command = defineCommandGroup({
  name: 'aws acl',
  description:
    'Inspects and audits network ACLs, which filter traffic that enters and leaves a subnet. The matching rule with the lowest number applies. ACLs are stateless, so return traffic needs its own rule.',
  commands: commandTable({
    audit: ['Finds rules that block gossip between subnets', async () => aclAudit],
    ls: ['Lists network ACLs', async () => aclLs],
    show: ['Shows the rules of a network ACL in order', async () => aclShow],
  }),
});
