import { tagKeys } from '../api/tags.js';
import { coverAll } from '../network/addresses.js';
import type { RuleFinding } from '../network/audit.js';
import { containsPorts } from '../network/ports.js';
import { groupText, networksOf, type Permission, type SecurityGroup } from './group.js';
import type { GroupChange, GroupSet } from './group-view.js';

/**
 * Checks that a cluster's members can reach each other. A group set is skipped unless it has a rule
 * for exactly this port or is attached to an instance in a cluster.
 */
export function evaluateGossip(
  sets: readonly GroupSet[],
  port: number,
): RuleFinding<GroupChange>[] {
  const members = sets.filter((set) => gossipGroup(set, port) !== undefined);
  return members.flatMap((set) =>
    members
      .filter((other) => other === set || haveSameCluster(set, other))
      .flatMap((other) => evaluatePair(set, other, port)),
  );
}

function haveSameCluster(a: GroupSet, b: GroupSet): boolean {
  const clusters = new Set(a.interfaces.map(({ cluster }) => cluster));
  return b.interfaces.some(({ cluster }) => cluster !== undefined && clusters.has(cluster));
}

/**
 * Finds gossip traffic that is blocked between members in `set` and members in `other`. Gossip
 * needs TCP and UDP, and either side may initiate it.
 */
function evaluatePair(set: GroupSet, other: GroupSet, port: number): RuleFinding<GroupChange>[] {
  const group = gossipGroup(set, port);
  const peer = gossipGroup(other, port);
  if (group === undefined || peer === undefined) return [];
  const rules = set.groups.flatMap((each) => each.rules);
  const ports = { first: port, last: port };
  const unreachable =
    set === other ? 'each other' : `those in ${other.groups.map(groupText).join(' and ')}`;
  const findings: RuleFinding<GroupChange>[] = [];
  for (const direction of ['in', 'out'] as const) {
    for (const protocol of ['tcp', 'udp']) {
      const matching = rules.filter(
        (rule) =>
          rule.direction === direction &&
          (rule.protocol === protocol || rule.protocol === 'all') &&
          containsPorts(rule.ports, ports),
      );
      if (coverMembers(matching, other)) continue;
      const way = direction === 'in' ? 'from' : 'to';
      const missing = `${protocol} ${port} ${way} ${set === other ? 'the group itself' : groupText(peer)}`;
      const permission: Permission = {
        direction,
        protocol,
        ports,
        peer: { type: 'group', id: peer.id },
      };
      findings.push({
        severity: 'high',
        text: `${set.groups.map(groupText).join(' and ')}: members cannot reach ${unreachable}, so the cluster cannot form (no rule allows ${missing})`,
        subjects: set.groups.map(({ id }) => id),
        change: { type: 'allow', groupId: group.id, permission },
      });
    }
  }
  return findings;
}

/** Picks the group that is responsible for allowing gossip. */
function gossipGroup({ groups, interfaces }: GroupSet, port: number): SecurityGroup | undefined {
  const hasGossipRule = ({ rules }: SecurityGroup) =>
    rules.some(({ ports }) => ports.first === port && ports.last === port);
  const isUsed = interfaces.some(({ cluster }) => cluster !== undefined);
  return (
    groups.find(({ tags }) => tags.has(tagKeys.cluster)) ??
    groups.find(hasGossipRule) ??
    (isUsed ? groups[0] : undefined)
  );
}

/** Whether the rules cover these members, either through one of their groups or by address. */
function coverMembers(rules: readonly Permission[], { groups, interfaces }: GroupSet): boolean {
  if (rules.some(({ peer }) => peer.type === 'group' && groups.some(({ id }) => id === peer.id))) {
    return true;
  }
  const networks = rules.flatMap(networksOf);
  const addresses = interfaces.flatMap((each) => each.addresses);
  return networks.length > 0 && coverAll(networks, addresses);
}
