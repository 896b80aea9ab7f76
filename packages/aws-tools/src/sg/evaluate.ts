import { firstItems, type Severity } from '@tserf/core/internal';
import type { RuleFinding } from '../network/audit.js';
import { worstFirst } from '../network/audit.js';
import { containsPorts, hasPorts, trafficText } from '../network/ports.js';
import { evaluateGossip } from './evaluate-gossip.js';
import {
  countRules,
  type GroupRule,
  groupText,
  permissionText,
  type SecurityGroup,
} from './group.js';
import { type GroupChange, type GroupSet, type GroupView, groupSets } from './group-view.js';
import { findOpenings, type Opening } from './openings.js';

const rpcPort = 7373;

/**
 * Evaluates the combined effect of security groups. All groups of an interface apply to it, and
 * their rules are additive. Returns the most severe findings first.
 */
export function evaluateGroups(view: GroupView): RuleFinding<GroupChange>[] {
  const sets = groupSets(view);
  const findings = [
    ...sets.flatMap((set) => evaluateOpenings(set, view)),
    ...evaluateGossip(
      sets.filter((set) => isInForce(set, view)),
      view.gossipPort,
    ),
    ...view.groups.flatMap((group) => evaluateGroup(group, view)),
  ];
  // Deduplicate, because an exposure caused by two groups is found in every set that contains both.
  return worstFirst([...new Map(findings.map((finding) => [finding.text, finding])).values()]);
}

/**
 * Whether a group set needs evaluating on its own: either an interface has exactly these groups, or
 * none of them is attached anywhere yet.
 */
function isInForce({ groups, interfaces }: GroupSet, view: GroupView): boolean {
  const isUsed = view.interfaces.some((each) => groups.some(({ id }) => each.groups.includes(id)));
  return interfaces.length > 0 || !isUsed;
}

function evaluateOpenings(
  { groups }: GroupSet,
  { gossipPort }: GroupView,
): RuleFinding<GroupChange>[] {
  const findings: RuleFinding<GroupChange>[] = [];
  for (const opening of findOpenings(groups.flatMap(({ rules }) => rules))) {
    const deciding = groups.filter(({ id }) => opening.rules.some(({ groupId }) => groupId === id));
    // An exposure caused by a single group is reported when that group is evaluated on its own.
    if (groups.length > 1 && deciding.length === 1) continue;
    const names = deciding.map(groupText).join(' and ');
    const what = trafficText(opening.protocol, opening.ports);
    const [rule] = opening.rules;
    findings.push({
      severity: severityOf(opening, gossipPort),
      text: `${names}: ${what} is open to ${shareText(opening)}${because(opening.rules)}`,
      subjects: deciding.map(({ id }) => id),
      change: rule && { type: 'revoke', rule },
    });
  }
  return findings;
}

function severityOf({ protocol, ports }: Opening, gossipPort: number): Severity {
  if (protocol === 'all') return 'critical';
  // Responding to pings is mostly harmless.
  if (!hasPorts(protocol)) return protocol.startsWith('icmp') ? 'low' : 'medium';
  const isOpen = (port: number) => containsPorts(ports, { first: port, last: port });
  if (protocol === 'tcp' && isOpen(rpcPort)) return 'critical';
  if (isOpen(gossipPort) || ports.last - ports.first >= 100) return 'high';
  return protocol === 'tcp' && (isOpen(22) || isOpen(3389)) ? 'high' : 'medium';
}

function shareText({ share, version }: Opening): string {
  const percent = Math.round(share * 100);
  return percent === 100
    ? `the world over IPv${version}`
    : `${percent} % of all public IPv${version} addresses`;
}

function because(rules: readonly GroupRule[]): string {
  const texts = rules.map((rule) => `${rule.id}, ${permissionText(rule)}`);
  if (texts.length === 1) return ` (rule ${texts[0]})`;
  return ` (rules ${firstItems(texts, 4).join('; ')})`;
}

function evaluateGroup(group: SecurityGroup, view: GroupView): RuleFinding<GroupChange>[] {
  const findings: RuleFinding<GroupChange>[] = [];
  const add = (severity: Severity, text: string, change?: GroupChange) =>
    findings.push({ severity, text: `${groupText(group)}: ${text}`, subjects: [group.id], change });

  for (const rule of group.rules) {
    const { peer } = rule;
    if (peer.type === 'group' && peer.account !== undefined && peer.account !== group.account) {
      const text = `interfaces of the AWS account ${peer.account} have access${because([rule])}`;
      if (rule.direction === 'in') add('medium', text, { type: 'revoke', rule });
    }
    if (peer.type === 'prefix-list' && peer.networks === undefined) {
      const text = `the addresses of ${peer.id} are unknown, so one rule was not checked`;
      add('info', `${text}${because([rule])}`);
    }
  }
  const users = view.interfaces.filter(({ groups }) => groups.includes(group.id)).length;
  if (group.name === 'default' && users > 0) {
    const share = `${users} of ${view.interfaces.length} interfaces`;
    add(
      'low',
      `${share} use the default group, which is assigned to instances launched without a group`,
    );
  }
  if (group.name !== 'default' && users === 0) add('info', 'no interface uses this group');
  const { ruleLimit } = view;
  const count = countRules(group.rules);
  if (ruleLimit !== undefined && count >= 0.9 * ruleLimit) {
    add(
      'medium',
      `${count} of the ${ruleLimit} rules that the quota allows per direction are in use`,
    );
  }
  return findings;
}
