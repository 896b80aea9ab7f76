import {
  CreateNetworkAclEntryCommand,
  type NetworkAclEntry,
  paginateDescribeNetworkAcls,
} from '@aws-sdk/client-ec2';
import { type Aws, abortBy, allPages } from '../api/client.js';
import { versionOf } from '../network/addresses.js';
import { hasPorts, portsOf, protocolName, protocolNumber } from '../network/ports.js';
import { inVpc } from '../network/vpcs.js';
import { type AclRule, catchAllRuleNumber, type NetworkAcl } from './acl.js';
import type { AclChange } from './evaluate.js';

/** Lists the network ACLs in the region, or in one VPC. Rejects with `OperationError`. */
export async function listAcls(
  { ec2: client }: Pick<Aws, 'ec2'>,
  vpc?: string,
  signal?: AbortSignal,
): Promise<NetworkAcl[]> {
  const pages = paginateDescribeNetworkAcls({ client }, inVpc(vpc), abortBy(signal));
  const acls = await allPages(pages, (page) => page.NetworkAcls);
  return acls.map(({ NetworkAclId = '', VpcId = '', IsDefault, Associations, Entries }) => ({
    id: NetworkAclId,
    vpc: VpcId,
    isDefault: IsDefault ?? false,
    subnets: (Associations ?? []).map(({ SubnetId = '' }) => SubnetId),
    rules: (Entries ?? [])
      .map(toRule)
      // AWS appends a catch-all rule for each IP version.
      .filter(({ number }) => number < catchAllRuleNumber)
      .sort((a, b) => a.number - b.number),
  }));
}

function toRule(entry: NetworkAclEntry): AclRule {
  const protocol = protocolName(entry.Protocol);
  return {
    number: entry.RuleNumber ?? 0,
    direction: entry.Egress === true ? 'out' : 'in',
    isAllowed: entry.RuleAction === 'allow',
    protocol,
    ports: portsOf(protocol, entry.PortRange?.From, entry.PortRange?.To),
    network: entry.CidrBlock || entry.Ipv6CidrBlock || '',
  };
}

/** Adds rules to network ACLs. Rejects with `OperationError`. */
export async function addAclRules(
  { ec2 }: Pick<Aws, 'ec2'>,
  changes: readonly AclChange[],
  signal?: AbortSignal,
): Promise<void> {
  for (const { aclId, rule } of changes) {
    const { number, direction, isAllowed, protocol, ports, network } = rule;
    const command = new CreateNetworkAclEntryCommand({
      NetworkAclId: aclId,
      RuleNumber: number,
      Egress: direction === 'out',
      RuleAction: isAllowed ? 'allow' : 'deny',
      Protocol: protocolNumber(protocol),
      ...(hasPorts(protocol) ? { PortRange: { From: ports.first, To: ports.last } } : {}),
      ...(versionOf(network) === 4 ? { CidrBlock: network } : { Ipv6CidrBlock: network }),
    });
    await ec2.send(command, abortBy(signal));
  }
}
