import {
  type Filter,
  paginateDescribeManagedPrefixLists,
  paginateDescribeNetworkInterfaces,
  paginateDescribeSecurityGroupRules,
  paginateDescribeSecurityGroups,
  paginateGetManagedPrefixListEntries,
  type SecurityGroupRule,
} from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { type Aws, abortBy, allPages } from '../api/client.js';
import { tagKeys, tagsOf } from '../api/tags.js';
import { portsOf, protocolName } from '../network/ports.js';
import { inVpc } from '../network/vpcs.js';
import type { GroupRule, NetworkInterface, Peer, SecurityGroup } from './group.js';

/**
 * Lists the security groups in the region, or in one VPC, with their rules. Rejects with
 * `OperationError`.
 */
export function listGroups(
  aws: Pick<Aws, 'ec2'>,
  vpc?: string,
  signal?: AbortSignal,
): Promise<SecurityGroup[]> {
  return readGroups(aws, inVpc(vpc).Filters, signal);
}

/**
 * Looks up a security group and its rules by ID or name. Rejects with `OperationError` unless
 * exactly one group matches.
 */
export async function findGroup(
  aws: Pick<Aws, 'ec2'>,
  idOrName: string,
  vpc?: string,
  signal?: AbortSignal,
): Promise<SecurityGroup> {
  const by = idOrName.startsWith('sg-') ? 'group-id' : 'group-name';
  const filters = [{ Name: by, Values: [idOrName] }, ...inVpc(vpc).Filters];
  // Filter again, because AWS treats `*` and `?` in names as wildcards.
  const found = (await readGroups(aws, filters, signal)).filter(
    ({ id, name }) => id === idOrName || name === idOrName,
  );
  const [group] = found;
  if (group === undefined) {
    const place = vpc === undefined ? '' : ` in ${vpc}`;
    const remedy = '"tserf aws sg ls" lists the groups in the region';
    throw new OperationError('NOT_FOUND', `there is no security group "${idOrName}"${place}`, {
      remedy,
    });
  }
  if (found.length > 1) {
    const remedy = `choose one by its ID: ${found.map(({ id }) => id).join(', ')}`;
    throw new OperationError('CONFLICT', `several VPCs have a security group "${idOrName}"`, {
      remedy,
    });
  }
  return group;
}

async function readGroups(
  { ec2: client }: Pick<Aws, 'ec2'>,
  Filters: Filter[],
  signal: AbortSignal | undefined,
): Promise<SecurityGroup[]> {
  const options = abortBy(signal);
  const groups = await allPages(
    paginateDescribeSecurityGroups({ client }, { Filters }, options),
    (page) => page.SecurityGroups,
  );
  const [group] = groups;
  if (group === undefined) return [];
  // A filter takes at most 200 values, so for several groups, fetch all rules and filter locally.
  const one = { Filters: [{ Name: 'group-id', Values: [group.GroupId ?? ''] }] };
  const query = groups.length === 1 ? one : {};
  const rules = await allPages(
    paginateDescribeSecurityGroupRules({ client }, query, options),
    (page) => page.SecurityGroupRules,
  );
  const byGroup = new Map<string, GroupRule[]>();
  for (const rule of rules.map(toRule)) {
    const others = byGroup.get(rule.groupId);
    if (others === undefined) byGroup.set(rule.groupId, [rule]);
    else others.push(rule);
  }
  return groups.map(({ GroupId = '', GroupName = '', VpcId = '', OwnerId = '', Tags }) => ({
    id: GroupId,
    name: GroupName,
    vpc: VpcId,
    account: OwnerId,
    tags: tagsOf(Tags),
    rules: byGroup.get(GroupId) ?? [],
  }));
}

function toRule(rule: SecurityGroupRule): GroupRule {
  const protocol = protocolName(rule.IpProtocol);
  return {
    id: rule.SecurityGroupRuleId ?? '',
    groupId: rule.GroupId ?? '',
    direction: rule.IsEgress === true ? 'out' : 'in',
    protocol,
    ports: portsOf(protocol, rule.FromPort, rule.ToPort),
    peer: peerOf(rule),
  };
}

function peerOf({
  CidrIpv4,
  CidrIpv6,
  PrefixListId,
  ReferencedGroupInfo,
}: SecurityGroupRule): Peer {
  if (PrefixListId) return { type: 'prefix-list', id: PrefixListId };
  if (ReferencedGroupInfo?.GroupId) {
    const { GroupId, UserId } = ReferencedGroupInfo;
    return { type: 'group', id: GroupId, account: UserId };
  }
  return { type: 'network', cidr: CidrIpv4 || CidrIpv6 || '' };
}

/**
 * Resolves the prefix lists that rules reference to their networks. Unreadable lists stay
 * unresolved.
 */
export async function withPrefixLists(
  { ec2: client }: Pick<Aws, 'ec2'>,
  groups: readonly SecurityGroup[],
  signal?: AbortSignal,
): Promise<SecurityGroup[]> {
  const peers = groups.flatMap(({ rules }) => rules.map(({ peer }) => peer));
  const ids = new Set(peers.flatMap((peer) => (peer.type === 'prefix-list' ? [peer.id] : [])));
  if (ids.size === 0) return [...groups];
  const lists = new Map<string, Peer>();
  const options = abortBy(signal);
  const described = await allPages(
    paginateDescribeManagedPrefixLists({ client }, {}, options),
    (page) => page.PrefixLists,
  ).catch(undefinedIfRefused);
  for (const id of ids) {
    const entries = await allPages(
      paginateGetManagedPrefixListEntries({ client }, { PrefixListId: id }, options),
      (page) => page.Entries,
    ).catch(undefinedIfRefused);
    lists.set(id, {
      type: 'prefix-list',
      id,
      networks: entries?.map(({ Cidr = '' }) => Cidr),
      // AWS-managed lists have no maximum size.
      size: described?.find((list) => list.PrefixListId === id)?.MaxEntries ?? entries?.length,
    });
  }
  const complete = (peer: Peer) =>
    peer.type === 'prefix-list' ? (lists.get(peer.id) ?? peer) : peer;
  return groups.map((group) => ({
    ...group,
    rules: group.rules.map((rule) => ({ ...rule, peer: complete(rule.peer) })),
  }));
}

function undefinedIfRefused(error: unknown): undefined {
  const reason = toOperationError(error);
  if (reason.code === 'ABORTED') throw reason;
  return undefined;
}

export async function listInterfaces(
  { ec2: client }: Pick<Aws, 'ec2'>,
  vpc?: string,
  signal?: AbortSignal,
): Promise<NetworkInterface[]> {
  const interfaces = await allPages(
    paginateDescribeNetworkInterfaces({ client }, inVpc(vpc), abortBy(signal)),
    (page) => page.NetworkInterfaces,
  );
  return interfaces.map((each) => ({
    id: each.NetworkInterfaceId ?? '',
    groups: (each.Groups ?? []).map(({ GroupId = '' }) => GroupId),
    addresses: (each.PrivateIpAddresses ?? []).flatMap(({ PrivateIpAddress }) =>
      PrivateIpAddress === undefined ? [] : [PrivateIpAddress],
    ),
    cluster: tagsOf(each.TagSet).get(tagKeys.cluster),
  }));
}
