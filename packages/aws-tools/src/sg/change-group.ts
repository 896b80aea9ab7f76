import {
  AuthorizeSecurityGroupEgressCommand,
  AuthorizeSecurityGroupIngressCommand,
  DeleteSecurityGroupCommand,
  type IpPermission,
  RevokeSecurityGroupEgressCommand,
  RevokeSecurityGroupIngressCommand,
} from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { type ChangeOptions, sendChange } from '../api/change.js';
import { type Aws, abortBy } from '../api/client.js';
import { requireManaged } from '../api/tags.js';
import { versionOf } from '../network/addresses.js';
import { hasPorts } from '../network/ports.js';
import type { GroupRule, Permission, SecurityGroup } from './group.js';
import type { GroupChange } from './group-view.js';

/** Adds a rule to a security group, unless it already exists. Rejects with `OperationError`. */
export async function addRule(
  { ec2 }: Pick<Aws, 'ec2'>,
  groupId: string,
  permission: Permission,
  options: ChangeOptions = {},
): Promise<void> {
  const rule = { GroupId: groupId, IpPermissions: [toIpPermission(permission)] };
  const send = abortBy(options.signal);
  try {
    await sendChange(options, (more) =>
      permission.direction === 'in'
        ? ec2.send(new AuthorizeSecurityGroupIngressCommand({ ...rule, ...more }), send)
        : ec2.send(new AuthorizeSecurityGroupEgressCommand({ ...rule, ...more }), send),
    );
  } catch (error) {
    const isDuplicate =
      error instanceof OperationError && error.serviceCode === 'InvalidPermission.Duplicate';
    if (!isDuplicate) throw error;
  }
}

/** Removes a rule from its security group. Rejects with `OperationError`. */
export async function removeRule(
  { ec2 }: Pick<Aws, 'ec2'>,
  { groupId, id, direction }: Pick<GroupRule, 'groupId' | 'id' | 'direction'>,
  options: ChangeOptions = {},
): Promise<void> {
  const rule = { GroupId: groupId, SecurityGroupRuleIds: [id] };
  const send = abortBy(options.signal);
  await sendChange(options, (more) =>
    direction === 'in'
      ? ec2.send(new RevokeSecurityGroupIngressCommand({ ...rule, ...more }), send)
      : ec2.send(new RevokeSecurityGroupEgressCommand({ ...rule, ...more }), send),
  );
}

/**
 * Applies several changes. Rules are added before any are removed, so that members never lose
 * connectivity.
 */
export async function changeRules(
  aws: Pick<Aws, 'ec2'>,
  changes: readonly GroupChange[],
  options: ChangeOptions = {},
): Promise<void> {
  for (const change of changes) {
    if (change.type === 'allow') await addRule(aws, change.groupId, change.permission, options);
  }
  for (const change of changes) {
    if (change.type === 'revoke') await removeRule(aws, change.rule, options);
  }
}

/**
 * Deletes a security group that tserf created. Rejects with `OperationError` if a network interface
 * or another group's rule still references it.
 */
export async function removeGroup(
  { ec2 }: Pick<Aws, 'ec2'>,
  { id, name, tags }: SecurityGroup,
  options: ChangeOptions = {},
): Promise<void> {
  requireManaged(`the security group "${name}"`, tags);
  await sendChange(options, (more) =>
    ec2.send(new DeleteSecurityGroupCommand({ GroupId: id, ...more }), abortBy(options.signal)),
  );
}

function toIpPermission({ protocol, ports, peer }: Permission): IpPermission {
  return {
    IpProtocol: protocol === 'all' ? '-1' : protocol,
    // For ICMP, -1 means all message types.
    FromPort: hasPorts(protocol) ? ports.first : -1,
    ToPort: hasPorts(protocol) ? ports.last : -1,
    ...toPeer(peer),
  };
}

function toPeer(peer: Permission['peer']): Partial<IpPermission> {
  if (peer.type === 'group') return { UserIdGroupPairs: [{ GroupId: peer.id }] };
  if (peer.type === 'prefix-list') return { PrefixListIds: [{ PrefixListId: peer.id }] };
  return versionOf(peer.cidr) === 4
    ? { IpRanges: [{ CidrIp: peer.cidr }] }
    : { Ipv6Ranges: [{ CidrIpv6: peer.cidr }] };
}
