import { versionOf } from '../network/addresses.js';
import { type Ports, trafficText } from '../network/ports.js';

/** The source of an inbound rule, or the destination of an outbound rule. */
export type Peer =
  | { readonly type: 'network'; readonly cidr: string }
  /** All network interfaces that are in a security group. */
  | { readonly type: 'group'; readonly id: string; readonly account?: string | undefined }
  | {
      readonly type: 'prefix-list';
      readonly id: string;
      /** The list's entries, or `undefined` if they can't be read. */
      readonly networks?: readonly string[] | undefined;
      /** The maximum number of entries, all of which count toward the rule quota. */
      readonly size?: number | undefined;
    };

/**
 * The traffic that a rule allows. Security groups have no deny rules and are stateful, so return
 * traffic is always allowed.
 */
export interface Permission {
  readonly direction: 'in' | 'out';
  /** `tcp`, `udp`, `icmp`, `icmpv6`, `all`, or the number of another protocol. */
  readonly protocol: string;
  readonly ports: Ports;
  readonly peer: Peer;
}

export interface GroupRule extends Permission {
  readonly id: string;
  readonly groupId: string;
}

export interface SecurityGroup {
  readonly id: string;
  readonly name: string;
  readonly vpc: string;
  readonly account: string;
  readonly tags: ReadonlyMap<string, string>;
  readonly rules: readonly GroupRule[];
}

/** A network interface, with its addresses and attached security groups. */
export interface NetworkInterface {
  readonly id: string;
  readonly groups: readonly string[];
  readonly addresses: readonly string[];
  /** The tserf cluster that the interface belongs to. */
  readonly cluster: string | undefined;
}

/**
 * Formats a permission, such as `tcp 22 from 10.0.0.0/8`. Equal permissions produce equal strings.
 */
export function permissionText({ direction, protocol, ports, peer }: Permission): string {
  const target = peer.type === 'network' ? peer.cidr : peer.id;
  return `${trafficText(protocol, ports)} ${direction === 'in' ? 'from' : 'to'} ${target}`;
}

export function groupText({ id, name }: Pick<SecurityGroup, 'id' | 'name'>): string {
  return `${name} (${id})`;
}

/** Returns the networks that a permission covers. Empty for groups and unreadable prefix lists. */
export function networksOf({ peer }: Permission): readonly string[] {
  if (peer.type === 'network') return [peer.cidr];
  return peer.type === 'prefix-list' ? (peer.networks ?? []) : [];
}

/**
 * Counts a group's rules toward its quota, for the direction and IP version with the most rules. A
 * group reference counts for both IP versions, and a prefix list counts as its maximum size.
 */
export function countRules(rules: readonly Permission[]): number {
  const counts = (['in', 'out'] as const).flatMap((direction) =>
    ([4, 6] as const).map((version) =>
      rules
        .filter((rule) => rule.direction === direction)
        .reduce((sum, { peer }) => {
          if (peer.type === 'prefix-list') return sum + (peer.size ?? 1);
          return peer.type === 'group' || versionOf(peer.cidr) === version ? sum + 1 : sum;
        }, 0),
    ),
  );
  return Math.max(...counts);
}
