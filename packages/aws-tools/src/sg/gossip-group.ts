import { CreateSecurityGroupCommand, DeleteSecurityGroupCommand } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { type ChangeOptions, dryRun, retryWhile } from '../api/change.js';
import type { Aws } from '../api/client.js';
import { clusterTags, refuseForeign, tagKeys, tagNew } from '../api/tags.js';
import { allPorts, portsText } from '../network/ports.js';
import { changeRules } from './change-group.js';
import { type GroupRule, type Permission, permissionText, type SecurityGroup } from './group.js';
import type { GroupChange } from './group-view.js';
import { findOpenings } from './openings.js';
import { parseNetwork } from './parse-permission.js';
import { findGroup } from './read-groups.js';

export interface GossipRules {
  /** By default 7946. */
  readonly gossipPort?: number | undefined;
  /** Networks or addresses that may use SSH. */
  readonly sshFrom?: readonly string[] | undefined;
  /** Networks or addresses that may use RPC, which is not encrypted. */
  readonly rpcFrom?: readonly string[] | undefined;
  /** Lets members connect only to each other and to HTTPS servers, instead of everywhere. */
  readonly isEgressTight?: boolean | undefined;
}

export interface GossipGroupOptions extends GossipRules, ChangeOptions {
  readonly vpc: string;
  /** The group gets the tag of this cluster, and is removed together with it. */
  readonly cluster?: string | undefined;
  /** Accepts SSH or RPC from the whole internet. */
  readonly isOpenToWorld?: boolean | undefined;
}

export interface GossipGroup {
  /** `undefined` after a dry run without such a group. */
  readonly id: string | undefined;
  readonly isNew: boolean;
  readonly added: readonly Permission[];
  readonly removed: readonly GroupRule[];
}

/**
 * The least open rules with which a cluster forms. `self` is the ID of the group. Throws `OperationError` for an invalid
 * network.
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
 * Makes a security group for a cluster, or gives an existing one exactly these rules. Rejects with `OperationError` if a
 * group of this name exists that tserf has not created, or that belongs to another cluster.
 */
export async function createGossipGroup(
  aws: Pick<Aws, 'ec2'>,
  name: string,
  options: GossipGroupOptions,
): Promise<GossipGroup> {
  const { vpc, isOpenToWorld = false, signal } = options;
  const permissions = gossipPermissions('self', options);
  const [opening] = findOpenings(permissions);
  if (opening !== undefined && !isOpenToWorld) {
    const text = `this would open port ${portsText(opening.ports)} to the world`;
    const remedy = 'name the networks of those who need it, or confirm with -i-know';
    throw new OperationError('INVALID', text, { remedy });
  }
  const found = await findGroup(aws, name, vpc, signal).catch((error) => {
    if (toOperationError(error).code === 'NOT_FOUND') return undefined;
    throw error;
  });
  if (found === undefined) {
    const id = await makeGroup(aws, name, options);
    return { id, isNew: true, added: gossipPermissions(id ?? 'self', options), removed: [] };
  }
  refuseForeign(`the security group "${name}"`, found.tags);
  refuseOtherCluster(found, options.cluster);
  const { added, removed } = await correctRules(aws, found, options);
  return { id: found.id, isNew: false, added, removed };
}

/** Removing a cluster also removes its groups, so a group must not move from one cluster to another unnoticed. */
function refuseOtherCluster({ name, tags }: SecurityGroup, cluster: string | undefined): void {
  const present = tags.get(tagKeys.cluster);
  if (cluster === undefined || cluster === present) return;
  const owner = present === undefined ? 'no cluster' : `the cluster "${present}"`;
  const remedy = `choose another name, or first remove the group: "tserf aws sg rm ${name}"`;
  throw new OperationError('CONFLICT', `the security group "${name}" belongs to ${owner}`, {
    remedy,
  });
}

/** Makes the group with its rules, or nothing. Returns its ID, which a dry run does not have. */
async function makeGroup(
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
  // Not abortable: AWS may make the group all the same, and then it would be left.
  const { GroupId: id = '' } = await aws.ec2.send(new CreateSecurityGroupCommand(request));
  try {
    // AWS has given it a rule already: everything may go out.
    await retryWhile(
      ({ code }) => code === 'NOT_FOUND',
      async () => correctRules(aws, await findGroup(aws, id, vpc, signal), options),
      signal,
    );
    return id;
  } catch (error) {
    const { code, message, serviceCode, remedy } = toOperationError(error);
    const removing = aws.ec2.send(new DeleteSecurityGroupCommand({ GroupId: id }));
    const outcome = await removing.then(
      () => ({ remedy, rolledBack: [id] }),
      () => ({ remedy: `remove what is left: "tserf aws sg rm ${id}"`, left: [id] }),
    );
    throw new OperationError(code, message, { cause: error, serviceCode, ...outcome });
  }
}

async function correctRules(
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

/** What is missing in a group, and what it has beyond the rules for gossip. */
export function compareRules(
  { id, rules }: Pick<SecurityGroup, 'id' | 'rules'>,
  wish: GossipRules,
): Pick<GossipGroup, 'added' | 'removed'> {
  const wanted = gossipPermissions(id, wish);
  const has = new Set(rules.map(permissionText));
  const needs = new Set(wanted.map(permissionText));
  // AWS adds the same rule for IPv6 where the VPC has it.
  if (needs.has('all traffic to 0.0.0.0/0')) needs.add('all traffic to ::/0');
  return {
    added: wanted.filter((permission) => !has.has(permissionText(permission))),
    removed: rules.filter((rule) => !needs.has(permissionText(rule))),
  };
}
