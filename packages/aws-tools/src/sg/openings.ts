import { type IpVersion, publicShare } from '../network/addresses.js';
import { allPorts, containsPorts, type Ports, splitPorts } from '../network/ports.js';
import { type GroupRule, networksOf, type Permission } from './group.js';

/** Ports that a large part of the internet can reach. */
export interface Opening<Rule extends Permission = GroupRule> {
  readonly version: IpVersion;
  readonly protocol: string;
  readonly ports: Ports;
  /** The fraction of all public addresses that have access, from 0 to 1. */
  readonly share: number;
  /** The rules that grant the access, broadest first. */
  readonly rules: readonly Rule[];
}

/**
 * Ports count as open to the world if at least this fraction of public addresses has access. Even
 * the largest companies own less than 1%, and attacks come from everywhere.
 */
const openShare = 0.05;

/**
 * Finds the ports that the rules, taken together, open to the world. For example, two rules that
 * each cover half of the internet count as covering all of it.
 */
export function findOpenings<Rule extends Permission>(rules: readonly Rule[]): Opening<Rule>[] {
  const inbound = rules.filter(({ direction }) => direction === 'in');
  const protocols = [...new Set(inbound.map(({ protocol }) => protocol))];
  return ([4, 6] as const).flatMap((version) =>
    protocols.flatMap((protocol) => openingsOf(inbound, version, protocol)),
  );
}

function openingsOf<Rule extends Permission>(
  inbound: readonly Rule[],
  version: IpVersion,
  protocol: string,
): Opening<Rule>[] {
  const relevant = inbound.filter((rule) => rule.protocol === protocol || rule.protocol === 'all');
  const openings: Opening<Rule>[] = [];
  for (const ports of splitPorts(
    allPorts,
    relevant.map((rule) => rule.ports),
  )) {
    const matching = relevant.filter((rule) => containsPorts(rule.ports, ports));
    const opening = { version, protocol, ports, ...measureExposure(matching, version) };
    if (opening.share < openShare) continue;
    // Rules for all protocols are reported separately.
    if (protocol !== 'all' && opening.rules.every((rule) => rule.protocol === 'all')) continue;
    const before = openings.at(-1);
    if (before !== undefined && isContiguous(before, opening)) {
      openings.pop();
      openings.push({ ...opening, ports: { first: before.ports.first, last: ports.last } });
    } else {
      openings.push(opening);
    }
  }
  return openings;
}

function isContiguous(before: Opening<Permission>, next: Opening<Permission>): boolean {
  return (
    before.ports.last + 1 === next.ports.first &&
    before.rules.length === next.rules.length &&
    before.rules.every((rule, index) => rule === next.rules[index])
  );
}

/**
 * Returns the fraction of public addresses that the rules admit, and the rules mainly responsible.
 */
function measureExposure<Rule extends Permission>(rules: readonly Rule[], version: IpVersion) {
  const share = publicShare(rules.flatMap(networksOf), version);
  if (share < openShare) return { share, rules: [] };
  const largestFirst = rules
    .map((rule) => ({ rule, share: publicShare(networksOf(rule), version) }))
    .sort((a, b) => b.share - a.share);
  const deciding: Rule[] = [];
  let decided = 0;
  for (const { rule } of largestFirst) {
    // The remaining rules, such as one for an office network, add a negligible share of addresses.
    if (decided > 0.99 * share) break;
    const more = publicShare([...deciding, rule].flatMap(networksOf), version);
    if (more === decided) continue;
    deciding.push(rule);
    decided = more;
  }
  return { share, rules: deciding };
}
