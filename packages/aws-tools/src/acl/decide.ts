import { commonNetworks, withoutNetworks } from '../network/addresses.js';
import { containsPorts, type Ports, splitPorts } from '../network/ports.js';
import { type AclRule, catchAllRuleNumber } from './acl.js';

/** Packets that cross a subnet boundary. */
export interface Traffic {
  readonly direction: 'in' | 'out';
  readonly protocol: string;
  /** Destination ports. */
  readonly ports: Ports;
  /** Source networks for inbound traffic, destination networks for outbound traffic. */
  readonly networks: readonly string[];
}

export interface Denial {
  /** The matching deny rule, or `undefined` if only the catch-all rule matches. */
  readonly rule: AclRule | undefined;
  /** The subset of the networks that is denied. */
  readonly networks: readonly string[];
}

/**
 * Evaluates the rules in numerical order and returns the first one that denies any of the traffic.
 */
export function findDenial(rules: readonly AclRule[], traffic: Traffic): Denial | undefined {
  const relevant = rules
    .filter(
      ({ direction, protocol }) =>
        direction === traffic.direction && (protocol === 'all' || protocol === traffic.protocol),
    )
    .sort((a, b) => a.number - b.number);
  const pieces = splitPorts(
    traffic.ports,
    relevant.map(({ ports }) => ports),
  );
  const denials = pieces.flatMap((ports) => {
    const matching = relevant.filter((rule) => containsPorts(rule.ports, ports));
    return evaluateRules(matching, traffic.networks) ?? [];
  });
  const numberOf = ({ rule }: Denial) => rule?.number ?? catchAllRuleNumber;
  const [first] = denials.sort((a, b) => numberOf(a) - numberOf(b));
  return first;
}

function evaluateRules(rules: readonly AclRule[], networks: readonly string[]): Denial | undefined {
  let undecided = networks;
  for (const rule of rules) {
    const matching = commonNetworks(undecided, rule.network);
    if (matching.length === 0) continue;
    if (!rule.isAllowed) return { rule, networks: matching };
    undecided = withoutNetworks(undecided, [rule.network]);
  }
  return undecided.length === 0 ? undefined : { rule: undefined, networks: undecided };
}
