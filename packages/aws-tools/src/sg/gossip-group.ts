import { CreateSecurityGroupCommand, DeleteSecurityGroupCommand } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { type ChangeOptions, dryRun, retryWhile } from '../api/change.js';
import type { Aws } from '../api/client.js';
import { clusterTags, requireManaged, tagKeys, tagNew } from '../api/tags.js';
import { allPorts, portsText } from '../network/ports.js';
import { findDefaultVpc } from '../network/vpcs.js';
import { changeRules } from './change-group.js';
import { type GroupRule, type Permission, permissionText, type SecurityGroup } from './group.js';
import type { GroupChange } from './group-view.js';
import { findOpenings } from './openings.js';
import { parseNetwork } from './parse-permission.js';
import { findGroup } from './read-groups.js';

export interface GossipRules {
  /** Defaults to 7946. */
  readonly gossipPort?: number | undefined;
  /** Networks or addresses that may use SSH. */
  readonly sshFrom?: readonly string[] | undefined;
  /** Networks or addresses that may use RPC, which is not encrypted. */
  readonly rpcFrom?: readonly string[] | undefined;
  /** Restricts outbound traffic to other members and HTTPS. */
  readonly isEgressTight?: boolean | undefined;
}

export interface GossipGroupOptions extends GossipRules, ChangeOptions {
  /** Defaults to the region's default VPC. */
  readonly vpc?: string | undefined;
  /** Tags the group with this cluster, so that it is deleted along with the cluster. */
  readonly cluster?: string | undefined;
  /** Permits rules that open SSH or RPC to the entire internet, which are otherwise rejected. */
  readonly isOpenToWorld?: boolean | undefined;
}

export interface GossipGroup {
  /** `undefined` after a dry run if the group doesn't exist yet. */
  readonly id: string | undefined;
  readonly isNew: boolean;
  readonly added: readonly Permission[];
  readonly removed: readonly GroupRule[];
}

/**
 * Returns the minimal rules that a cluster needs. `self` is the group's own ID. Throws
 * `OperationError` for an invalid network.
 */
export function gossipPermissions(self: string, rules: GossipRules = {}): Permission[] {
  const { gossipPort = 7946, sshFrom = [], rpcFrom = [], isEgressTight = false } = rules;
  const members = { type: 'group', id: self } as const;
  const everywhere = { type: 'network', cidr: '0.0.0.0/0' } as const;
  const permit = (
    direction: Permission['direction'],
    protocol: string,
    port: number,
    peer: Permission['peer'],
  ): Permission => ({ direction, protocol, ports: { first: port, last: port }, peer });
  const from = (networks: readonly string[], port: number) =>
    networks.map((network) =>
      permit('in', 'tcp', port, { type: 'network', cidr: parseNetwork(network) }),
    );
  const gossip = (direction: Permission['direction']) => [
    permit(direction, 'tcp', gossipPort, members),
    permit(direction, 'udp', gossipPort, members),
  ];
  return [
    ...gossip('in'),
    ...from(sshFrom, 22),
    ...from(rpcFrom, 7373),
    ...(isEgressTight
      ? [...gossip('out'), permit('out', 'tcp', 443, everywhere)]
      : [{ direction: 'out', protocol: 'all', ports: allPorts, peer: everywhere } as const]),
  ];
}

/**
 * Creates a security group for a cluster, or reconciles an existing group's rules with the options.
 *
 * @throws {OperationError} With code `CONFLICT` if a group with this name wasn't created by tserf
 *   or belongs to another cluster.
 */
export async function createGossipGroup(
  aws: Pick<Aws, 'ec2'>,
  name: string,
  options: GossipGroupOptions = {},
): Promise<GossipGroup> {
  const { isOpenToWorld = false, signal } = options;
  const permissions = gossipPermissions('self', options);
  const [opening] = findOpenings(permissions);
  if (opening !== undefined && !isOpenToWorld) {
    const text = `this would open port ${portsText(opening.ports)} to the world`;
    const remedy = 'specify only the networks that need access, or confirm with -allow-public';
    throw new OperationError('INVALID', text, { remedy });
  }
  const vpc = options.vpc ?? (await findDefaultVpc(aws, signal));
  const found = await findGroup(aws, name, vpc, signal).catch((error) => {
    if (toOperationError(error).code === 'NOT_FOUND') return undefined;
    throw error;
  });
  if (found === undefined) {
    const id = await createGroup(aws, name, { ...options, vpc });
    return { id, isNew: true, added: gossipPermissions(id ?? 'self', options), removed: [] };
  }
  requireManaged(`the security group "${name}"`, found.tags);
  refuseOtherCluster(found, options.cluster);
  const { added, removed } = await reconcileRules(aws, found, options);
  return { id: found.id, isNew: false, added, removed };
}

/**
 * Rejects a group that belongs to another cluster. Removing a cluster also removes its groups, so a
 * group must not silently move between clusters.
 */
function refuseOtherCluster({ name, tags }: SecurityGroup, cluster: string | undefined): void {
  const present = tags.get(tagKeys.cluster);
  if (cluster === undefined || cluster === present) return;
  const owner = present === undefined ? 'no cluster' : `the cluster "${present}"`;
  const remedy = `choose another name, or first remove the group: "tserf aws sg rm ${name}"`;
  throw new OperationError('CONFLICT', `the security group "${name}" belongs to ${owner}`, {
    remedy,
  });
}

/**
 * Creates the group and its rules, and rolls back on failure. Returns its ID, or `undefined` for a
 * dry run.
 */
async function createGroup(
  aws: Pick<Aws, 'ec2'>,
  name: string,
  options: GossipGroupOptions,
): Promise<string | undefined> {
  const { vpc, cluster, isDryRun = false, signal } = options;
  const request = {
    GroupName: name,
    Description: 'Gossip of a tserf cluster',
    VpcId: vpc,
    TagSpecifications: tagNew(['security-group'], clusterTags(cluster)),
  };
  if (isDryRun) {
    await dryRun(() => aws.ec2.send(new CreateSecurityGroupCommand({ ...request, DryRun: true })));
    return undefined;
  }
  // Don't abort this request, because AWS might still create the group, which would then be leaked.
  const { GroupId: id = '' } = await aws.ec2.send(new CreateSecurityGroupCommand(request));
  try {
    // A new group already has a default rule that allows all outbound traffic.
    await retryWhile(
      ({ code }) => code === 'NOT_FOUND',
      async () => reconcileRules(aws, await findGroup(aws, id, vpc, signal), options),
      signal,
    );
    return id;
  } catch (error) {
    const { code, message, serviceCode, remedy } = toOperationError(error);
    const removing = aws.ec2.send(new DeleteSecurityGroupCommand({ GroupId: id }));
    const outcome = await removing.then(
      () => ({ remedy, rolledBack: [id] }),
      () => ({ remedy: `remove the incomplete group: "tserf aws sg rm ${id}"`, left: [id] }),
    );
    throw new OperationError(code, message, { cause: error, serviceCode, ...outcome });
  }
}

async function reconcileRules(
  aws: Pick<Aws, 'ec2'>,
  group: SecurityGroup,
  options: GossipGroupOptions,
): Promise<Pick<GossipGroup, 'added' | 'removed'>> {
  const { added, removed } = compareRules(group, options);
  const changes: readonly GroupChange[] = [
    ...added.map((permission) => ({ type: 'allow', groupId: group.id, permission }) as const),
    ...removed.map((rule) => ({ type: 'revoke', rule }) as const),
  ];
  await changeRules(aws, changes, options);
  return { added, removed };
}

/** Compares a group's rules with the gossip rules, and returns the missing and the extra ones. */
export function compareRules(
  { id, rules }: Pick<SecurityGroup, 'id' | 'rules'>,
  desired: GossipRules,
): Pick<GossipGroup, 'added' | 'removed'> {
  const wanted = gossipPermissions(id, desired);
  const has = new Set(rules.map(permissionText));
  const needs = new Set(wanted.map(permissionText));
  // AWS adds a matching IPv6 rule if the VPC supports IPv6.
  if (needs.has('all traffic to 0.0.0.0/0')) needs.add('all traffic to ::/0');
  return {
    added: wanted.filter((permission) => !has.has(permissionText(permission))),
    removed: rules.filter((rule) => !needs.has(permissionText(rule))),
  };
}
