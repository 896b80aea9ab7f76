import {
  bool,
  choice,
  commandTable,
  defineCommandGroup,
  formatTable,
  integer,
  isConfirmed,
  list,
  printLine,
  text,
  toJson,
  yesFlag,
} from '@tserf/command';
import { OperationError } from '@tserf/core/internal';
import type { Permission } from '../sg/group.js';
import { auditFlags, finishAudit } from './common/audit.js';
import { defineAwsCommand } from './common/client.js';
import { dryRunFlag, newClusterFlag, vpcFlag } from './common/flags.js';
import { defineList } from './common/list.js';

const sgAllow = defineAwsCommand({
  usage: 'aws sg allow -from=PEER [options] group',
  description:
    'Adds a rule to a security group. PEER is an address, a network, the ID of another group or of a prefix list, or "self" for the members of the same group.',
  flags: {
    from: text('PEER', 'The source of an inbound rule.'),
    to: text('PEER', 'The destination of an outbound rule. Use instead of -from.'),
    protocol: choice('NAME', 'tcp, udp, icmp or all.', ['tcp', 'udp', 'icmp', 'all']),
    port: text('PORT', 'A port, or a range such as 7000-8000. Required for tcp and udp.'),
    ...dryRunFlag,
    ...vpcFlag,
  },
  examples: [['tserf aws sg allow lab -port=22 -from=203.0.113.7', 'Allow SSH from one address.']],
  check: ({ flags: { from, to } }) =>
    (from === undefined) === (to === undefined) ? 'Expected -from or -to.' : undefined,
  async run({ args: [name = ''], flags }, { tools, aws, signal }) {
    const peer = flags.from ?? flags.to ?? '';
    const group = await tools.findGroup(aws, name, flags.vpc, signal);
    const direction = flags.from === undefined ? 'out' : 'in';
    const { protocol, port: ports, 'dry-run': isDryRun } = flags;
    const permission = tools.parsePermission({ direction, protocol, ports, peer }, group.id);
    const rule = tools.permissionText(permission);
    const isNew = !group.rules.some((each) => tools.permissionText(each) === rule);
    if (isNew) await tools.addRule(aws, group.id, permission, { isDryRun, signal });
    const state = isDryRun ? 'AWS would allow' : 'now allows';
    return {
      text: `${group.name}: ${isNew ? state : 'unchanged, allows'} ${rule}`,
      json: toJson({ group: group.id, isNew, isDryRun, permission }),
    };
  },
});

const sgAudit = defineAwsCommand({
  usage: 'aws sg audit [options]',
  description: [
    'Finds ports that are open to the world and groups that block gossip, and reports the rules responsible.',
    'All groups attached to an instance are evaluated together and their address ranges are combined, so two rules that each cover half of the internet count as fully open.',
  ],
  flags: auditFlags,
  examples: [
    [
      'tserf aws sg audit -fix -fail-on=critical',
      'See how to close the most serious security holes.',
    ],
  ],
  async run({ flags }, { tools, aws, nameAccount, signal }) {
    if (flags.apply) await nameAccount();
    const options = { vpc: flags.vpc, gossipPort: flags['gossip-port'], signal };
    return finishAudit(await tools.auditGroups(aws, options), flags);
  },
});

const sgCreateGossip = defineAwsCommand({
  usage: 'aws sg create-gossip [options] name',
  description:
    'Creates a minimal security group for a cluster, which opens the gossip port to members of the group only. Running it again restores these rules and removes any others.',
  flags: {
    ...newClusterFlag,
    vpc: text('ID', 'The VPC. Default: the default VPC of the region.'),
    'gossip-port': integer('PORT', 'The gossip port of the cluster.', 7946),
    'ssh-from': list('CIDR', 'Allow SSH from this address or network, such as 203.0.113.7.'),
    'rpc-from': list('CIDR', 'Allow RPC from this address or network.'),
    'tight-egress': bool('Restrict outbound traffic to other members and HTTPS.', false),
    'allow-public': bool('Confirm opening SSH or RPC to the entire internet.', false),
    ...dryRunFlag,
  },
  examples: [
    [
      'tserf aws sg create-gossip lab -cluster=lab -ssh-from=203.0.113.7',
      'Create a group for a cluster and allow SSH from one address.',
    ],
  ],
  async run({ args: [name = ''], flags, io }, { tools, aws, nameAccount, signal }) {
    // It removes the other rules of an existing group.
    await nameAccount();
    const isDryRun = flags['dry-run'];
    const { id, isNew, added, removed } = await tools.createGossipGroup(aws, name, {
      vpc: flags.vpc,
      cluster: flags.cluster,
      gossipPort: flags['gossip-port'],
      sshFrom: flags['ssh-from'],
      rpcFrom: flags['rpc-from'],
      isEgressTight: flags['tight-egress'],
      isOpenToWorld: flags['allow-public'],
      isDryRun,
      signal,
    });
    if (flags['rpc-from'].length > 0)
      printLine(io.stderr, 'RPC is not encrypted. At a minimum, set rpc_auth on the agents.');
    const isUnchanged = !isNew && added.length + removed.length === 0;
    const state = isUnchanged ? 'unchanged' : isNew ? 'new' : 'changed';
    const line = (sign: string) => (permission: Permission) =>
      `${sign} ${tools.permissionText(permission)}`;
    const lines = [
      `${name} (${id ?? 'no ID yet'}): ${state}${isDryRun ? ', but this was a dry run' : ''}`,
      ...added.map(line('+')),
      ...removed.map(line('-')),
    ];
    return { text: lines.join('\n'), json: toJson({ id, state, isDryRun, added, removed }) };
  },
});

const sgLs = defineList({
  usage: 'aws sg ls [options]',
  description: 'Lists the security groups in a region, with their rule counts.',
  flags: vpcFlag,
  read: ({ tools, aws, signal }, { vpc }) => tools.listGroups(aws, vpc, signal),
  titles: ['NAME', 'GROUP', 'VPC', 'IN', 'OUT'],
  row: ({ id, name, vpc, rules }) => {
    const inbound = rules.filter(({ direction }) => direction === 'in').length;
    return [name, id, vpc, inbound, rules.length - inbound];
  },
});

const sgRevoke = defineAwsCommand({
  usage: 'aws sg revoke [options] group rule ...',
  description: 'Removes rules from a security group. "tserf aws sg show" lists their IDs.',
  flags: { ...dryRunFlag, ...vpcFlag },
  examples: [['tserf aws sg revoke lab sgr-0123456789abcdef0', 'Remove one rule.']],
  async run({ args: [name = '', ...ids], flags }, { tools, aws, nameAccount, signal }) {
    await nameAccount();
    const group = await tools.findGroup(aws, name, flags.vpc, signal);
    const rules = ids.map((id) => {
      const found = group.rules.find((rule) => rule.id === id);
      if (found !== undefined) return found;
      const remedy = `"tserf aws sg show ${group.id}" lists its rules`;
      throw new OperationError('NOT_FOUND', `${group.name} has no rule "${id}"`, { remedy });
    });
    const isDryRun = flags['dry-run'];
    for (const rule of rules) await tools.removeRule(aws, rule, { isDryRun, signal });
    const done = isDryRun ? 'AWS would remove' : 'removed';
    const lines = rules.map((rule) => `${group.name}: ${done} ${tools.permissionText(rule)}`);
    const key = isDryRun ? 'would_remove' : 'removed';
    return { text: lines.join('\n'), json: { group: group.id, [key]: ids } };
  },
});

const sgRm = defineAwsCommand({
  usage: 'aws sg rm [options] group',
  description:
    'Removes a security group that tserf created. This fails while an instance or a rule still uses the group.',
  flags: { ...yesFlag, ...dryRunFlag, ...vpcFlag },
  async run({ args: [name = ''], flags, io }, { tools, aws, nameAccount, signal }) {
    await nameAccount();
    const group = await tools.findGroup(aws, name, flags.vpc, signal);
    const label = `the security group "${group.name}" (${group.id})`;
    if (flags['dry-run']) {
      await tools.removeGroup(aws, group, { isDryRun: true, signal });
      return { text: `AWS would remove ${label}.`, json: { would_remove: group.id } };
    }
    if (!(await isConfirmed(io, `Remove ${label}?`, flags.yes))) return 1;
    await tools.removeGroup(aws, group, { signal });
    return { text: `Removed ${label}.`, json: { removed: group.id } };
  },
});

const sgShow = defineAwsCommand({
  usage: 'aws sg show [options] group',
  description: 'Shows the rules of a security group, by ID or name.',
  flags: { ...vpcFlag },
  async run({ args: [name = ''], flags }, { tools, aws, signal }) {
    const group = await tools.findGroup(aws, name, flags.vpc, signal);
    const rows = group.rules.map((rule) => [rule.id, rule.direction, tools.permissionText(rule)]);
    return { text: formatTable(['RULE', 'DIRECTION', 'ALLOWS'], rows), json: toJson(group) };
  },
});

export const command = defineCommandGroup({
  name: 'aws sg',
  description:
    'Manages security groups, which control access to instances. Traffic is denied unless a rule allows it, and return traffic is always allowed. The rules of all groups attached to an instance are combined.',
  commands: commandTable({
    allow: ['Adds a rule to a group', async () => sgAllow],
    audit: ['Finds exposed ports and blocked gossip', async () => sgAudit],
    'create-gossip': ['Creates a minimal group for a cluster', async () => sgCreateGossip],
    ls: ['Lists groups', async () => sgLs],
    revoke: ['Removes rules from a group', async () => sgRevoke],
    rm: ['Removes a group that tserf created', async () => sgRm],
    show: ['Shows the rules of a group', async () => sgShow],
  }),
});
