import type { Aws } from '../api/client.js';
import { readQuotas } from '../api/quotas.js';
import { type Audit, type AuditOptions, startAudit } from '../network/audit.js';
import { changeRules } from './change-group.js';
import { evaluateGroups } from './evaluate.js';
import { permissionText } from './group.js';
import { changeView, type GroupChange, type GroupView } from './group-view.js';
import { listGroups, listInterfaces, withPrefixLists } from './read-groups.js';

/**
 * Finds security group rules that expose ports to the internet, and missing rules that block
 * gossip. Rejects with `OperationError`.
 */
export async function auditGroups(
  aws: Aws,
  { vpc, gossipPort = 7946, signal }: AuditOptions = {},
): Promise<Audit> {
  const [groups, interfaces, quotas] = await Promise.all([
    listGroups(aws, vpc, signal),
    listInterfaces(aws, vpc, signal),
    readQuotas(aws, 'vpc', signal),
  ]);
  const view: GroupView = {
    groups: await withPrefixLists(aws, groups, signal),
    interfaces,
    ruleLimit: quotas.quotas.get('L-0EA8095F')?.value,
    gossipPort,
  };
  return startAudit<GroupView, GroupChange>(view, {
    evaluate: evaluateGroups,
    change: changeView,
    describe: changeText,
    apply: (changes) => changeRules(aws, changes, { signal }),
  });
}

function changeText(change: GroupChange): string {
  if (change.type === 'allow')
    return `${change.groupId}: allow ${permissionText(change.permission)}`;
  const { rule } = change;
  return `${rule.groupId}: remove rule ${rule.id} (${permissionText(rule)})`;
}
