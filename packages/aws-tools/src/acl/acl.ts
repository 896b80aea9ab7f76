import { type Ports, trafficText } from '../network/ports.js';

/** One rule of a network ACL. */
export interface AclRule {
  /** Rules are evaluated in ascending order of this number, and the first match applies. */
  readonly number: number;
  readonly direction: 'in' | 'out';
  readonly isAllowed: boolean;
  /** `tcp`, `udp`, `icmp`, `icmpv6`, `all`, or the number of another protocol. */
  readonly protocol: string;
  readonly ports: Ports;
  readonly network: string;
}

/**
 * A filter for traffic that enters and leaves subnets. ACLs are stateless, so return traffic needs
 * its own rules.
 */
export interface NetworkAcl {
  readonly id: string;
  readonly vpc: string;
  readonly isDefault: boolean;
  /** IDs of the associated subnets. */
  readonly subnets: readonly string[];
  /** Excludes the catch-all deny rule that AWS appends. */
  readonly rules: readonly AclRule[];
}

/** Number of the catch-all deny rule, which AWS displays as `*`. */
export const catchAllRuleNumber = 32_767;

export function aclRuleText({ isAllowed, direction, protocol, ports, network }: AclRule): string {
  const target = `${direction === 'in' ? 'from' : 'to'} ${network}`;
  return `${isAllowed ? 'allow' : 'deny'} ${trafficText(protocol, ports)} ${target}`;
}
