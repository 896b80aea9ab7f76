import { OperationError } from '@tserf/core/internal';
import type { Aws } from '../api/client.js';
import { findInstances } from '../instances/find.js';
import { type Audit, type AuditOptions, startAudit } from '../network/audit.js';
import { listSubnets, type Subnet } from '../network/vpcs.js';
import { aclRuleText, type NetworkAcl } from './acl.js';
import { type AclChange, type AclView, changeView, judgeAcls } from './judge.js';
import { addAclRules, listAcls } from './read-acls.js';

export interface AclAuditOptions extends AuditOptions {
  /** Members are in the subnets with instances of this cluster. By default, they may be in all subnets. */
  readonly cluster?: string | undefined;
  /** Judges only the ACLs of these subnets, by the IDs of the subnets. */
  readonly subnets?: readonly string[] | undefined;
}

/** Finds network ACLs that keep members in different subnets from each other. Rejects with `OperationError`. */
export async function auditAcls(
  aws: Pick<Aws, 'ec2'>,
  options: AclAuditOptions = {},
): Promise<Audit> {
  const { vpc, gossipPort = 7946, signal, subnets: chosen = [] } = options;
  const [acls, subnets] = await Promise.all([
    listAcls(aws, vpc, signal),
    findMemberSubnets(aws, options),
  ]);
  const unknown = chosen.find((id) => !subnets.some((subnet) => subnet.id === id));
  if (unknown !== undefined) {
    const remedy = '"tserf aws subnet ls" lists all subnets of the region';
    throw new OperationError('NOT_FOUND', `there is no subnet "${unknown}" to check`, { remedy });
  }
  const isJudged = (acl: NetworkAcl) =>
    chosen.length === 0 || acl.subnets.some((id) => chosen.includes(id));
  return startAudit<AclView, AclChange>(
    { acls: acls.filter(isJudged), subnets, gossipPort },
    {
      judge: judgeAcls,
      change: changeView,
      describe: ({ aclId, rule }) => `${aclId}: add rule ${rule.number} (${aclRuleText(rule)})`,
      apply: (changes) => addAclRules(aws, changes, signal),
    },
  );
}

async function findMemberSubnets(
  aws: Pick<Aws, 'ec2'>,
  { vpc, cluster, signal }: AclAuditOptions,
): Promise<readonly Subnet[]> {
  const all = await listSubnets(aws, vpc, signal);
  if (cluster === undefined) return all;
  const instances = await findInstances(aws, { cluster }, signal);
  const used = new Set(instances.map(({ subnet }) => subnet));
  if (used.size > 0) return all.filter(({ id }) => used.has(id));
  throw new OperationError('NOT_FOUND', `there are no instances in "${cluster}"`);
}
