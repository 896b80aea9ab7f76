import { OperationError } from '@tserf/core/internal';
import type { Aws } from '../api/client.js';
import { findInstances } from '../instances/find.js';
import { type Audit, type AuditOptions, startAudit } from '../network/audit.js';
import { listSubnets, type Subnet } from '../network/vpcs.js';
import { aclRuleText, type NetworkAcl } from './acl.js';
import { type AclChange, type AclView, changeView, evaluateAcls } from './evaluate.js';
import { addAclRules, listAcls } from './read-acls.js';

export interface AclAuditOptions extends AuditOptions {
  /** Only considers subnets that contain instances of this cluster. Defaults to all subnets. */
  readonly cluster?: string | undefined;
  /** Only audits the ACLs associated with these subnet IDs. */
  readonly subnets?: readonly string[] | undefined;
}

/**
 * Finds network ACL rules that block gossip between subnets.
 *
 * @throws {OperationError} If a request fails, or with code `NOT_FOUND` for an unknown subnet or an
 *   empty cluster.
 */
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
    const remedy = '"tserf aws subnet ls" lists the subnets in the region';
    throw new OperationError('NOT_FOUND', `there is no subnet "${unknown}"`, { remedy });
  }
  const isSelected = (acl: NetworkAcl) =>
    chosen.length === 0 || acl.subnets.some((id) => chosen.includes(id));
  return startAudit<AclView, AclChange>(
    { acls: acls.filter(isSelected), subnets, gossipPort },
    {
      evaluate: evaluateAcls,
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
