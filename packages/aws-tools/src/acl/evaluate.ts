import { mergeNetworks } from '../network/addresses.js';
import type { RuleFinding } from '../network/audit.js';
import { worstFirst } from '../network/audit.js';
import type { Ports } from '../network/ports.js';
import type { Subnet } from '../network/vpcs.js';
import { type AclRule, aclRuleText, catchAllRuleNumber, type NetworkAcl } from './acl.js';
import { type Denial, findDenial, type Traffic } from './decide.js';

/** A rule to add to an ACL. */
export interface AclChange {
  readonly aclId: string;
  readonly rule: AclRule;
}

export interface AclView {
  readonly acls: readonly NetworkAcl[];
  /** The subnets of the cluster. */
  readonly subnets: readonly Subnet[];
  readonly gossipPort: number;
}

/** Traffic that must be allowed in both directions for a cluster to work. */
interface Flow {
  readonly what: string;
  readonly protocol: string;
  readonly ports: Ports;
  /** A wider range that also covers the ephemeral ports of less common operating systems. */
  readonly widePorts?: Ports;
}

/**
 * Checks that members in different subnets can reach each other. ACLs only filter traffic between
 * subnets. They are stateless, so return traffic must be allowed explicitly.
 */
export function evaluateAcls(view: AclView): RuleFinding<AclChange>[] {
  return worstFirst(
    view.acls.flatMap((acl) => [...evaluateGossip(acl, view), ...findShadowedDenials(acl)]),
  );
}

function flowsOf(gossipPort: number): readonly Flow[] {
  const ports = { first: gossipPort, last: gossipPort };
  return [
    { what: 'gossip over UDP', protocol: 'udp', ports },
    {
      // Return traffic goes to an ephemeral port of the client. Linux uses a high range.
      what: 'TCP return traffic',
      protocol: 'tcp',
      ports: { first: 32_768, last: 65_535 },
      widePorts: { first: 1_024, last: 65_535 },
    },
    // This flow comes last, because a rule that is added for the return traffic also covers the
    // gossip port.
    { what: 'gossip over TCP', protocol: 'tcp', ports },
  ];
}

function evaluateGossip(acl: NetworkAcl, view: AclView): RuleFinding<AclChange>[] {
  const networks = peersOf(acl, view.subnets);
  // Check the wider port range against the allow rules only, because individual low ports (such as
  // a database port) are often denied on purpose.
  const allowing = acl.rules.filter(({ isAllowed }) => isAllowed);
  const findings: RuleFinding<AclChange>[] = [];
  for (const direction of ['in', 'out'] as const) {
    for (const { what, protocol, ports, widePorts = ports } of flowsOf(view.gossipPort)) {
      const traffic = { direction, protocol, ports, networks };
      const more = { ...traffic, ports: widePorts };
      const serious = findDenial(acl.rules, traffic);
      const denial = serious ?? findDenial(allowing, more);
      if (denial === undefined) continue;
      const part = serious === undefined ? ' on some ports' : '';
      const way = direction === 'in' ? 'is blocked from' : 'is blocked to';
      const rule = allowBefore(acl, denial.rule === undefined ? more : traffic, denial);
      findings.push({
        severity: serious === undefined ? 'low' : 'high',
        text: `${acl.id}: ${what}${part} ${way} ${denial.networks.join(', ')}${because(denial)}`,
        subjects: [acl.id],
        change: rule && { aclId: acl.id, rule },
      });
    }
  }
  return findings;
}

/** Returns the member networks whose traffic has to cross this ACL. */
function peersOf(acl: NetworkAcl, subnets: readonly Subnet[]): readonly string[] {
  const members = subnets.filter(({ vpc }) => vpc === acl.vpc);
  const own = members.filter(({ id }) => acl.subnets.includes(id));
  if (own.length === 0) return [];
  // Traffic between subnets that share an ACL is filtered as well.
  const peers = own.length > 1 ? members : members.filter((subnet) => !own.includes(subnet));
  return mergeNetworks(peers.map(({ network }) => network));
}

function because({ rule }: Denial): string {
  if (rule === undefined) return ' (no rule matches, so the default rule * denies it)';
  return ` (rule ${rule.number}, ${aclRuleText(rule)})`;
}

/**
 * Returns a rule that allows the traffic. It is numbered just ahead of the deny rule, so that all
 * other rules keep their effect. Returns `undefined` if no such number is free.
 */
function allowBefore(acl: NetworkAcl, traffic: Traffic, denial: Denial): AclRule | undefined {
  const { direction, protocol, ports } = traffic;
  const [network] = denial.networks;
  const taken = acl.rules.filter((rule) => rule.direction === direction).map((rule) => rule.number);
  const afterAll = Math.min(Math.max(0, ...taken) + 10, catchAllRuleNumber - 1);
  let number = denial.rule === undefined ? afterAll : denial.rule.number - 1;
  while (taken.includes(number)) number--;
  if (number < 1 || network === undefined) return undefined;
  return { number, direction, isAllowed: true, protocol, ports, network };
}

/** Finds deny rules that are shadowed by earlier allow rules. */
function findShadowedDenials({ id, rules }: NetworkAcl): RuleFinding<AclChange>[] {
  return rules.flatMap((rule) => {
    if (rule.isAllowed) return [];
    const traffic = { ...rule, networks: [rule.network] };
    const earlier = rules.filter(({ number }) => number < rule.number);
    if (findDenial(earlier, traffic) !== undefined) return [];
    const first = earlier.find((each) => findDenial([each], traffic) === undefined);
    const reason =
      first === undefined
        ? 'earlier rules allow all of this traffic'
        : `rule ${first.number} (${aclRuleText(first)}) comes first`;
    const text = `${id}: rule ${rule.number} (${aclRuleText(rule)}) has no effect, because ${reason}`;
    return [{ severity: 'low' as const, text, subjects: [id] }];
  });
}

/** Returns a copy of the view with the change applied. */
export function changeView(view: AclView, { aclId, rule }: AclChange): AclView {
  const acls = view.acls.map((acl) =>
    acl.id === aclId ? { ...acl, rules: [...acl.rules, rule] } : acl,
  );
  return { ...view, acls };
}
