import type { GroupRule, NetworkInterface, Peer, SecurityGroup } from '../../src/sg/group.js';
import { parsePermission } from '../../src/sg/parse-permission.js';

/**
 * Builds a group from rules such as `tcp 22 from 0.0.0.0/0`, `all from self` and `udp 7946 to
 * self`.
 */
export function group(id: string, texts: readonly string[], name = id.slice(3)): SecurityGroup {
  const rules = texts.map((text, index): GroupRule => {
    const [, protocol = '', ports, way, peer = ''] =
      /^(\S+)(?: (\S+))? (from|to) (\S+)$/.exec(text) ?? [];
    const direction = way === 'from' ? 'in' : 'out';
    const permission = parsePermission({ direction, protocol, ports, peer }, id);
    return { ...permission, id: `${id}-${index + 1}`, groupId: id };
  });
  return { id, name, vpc: 'vpc-1', account: '1', tags: new Map(), rules };
}

export function withPeer(base: SecurityGroup, peer: Peer): SecurityGroup {
  return { ...base, rules: base.rules.map((rule) => ({ ...rule, peer })) };
}

export function networkInterface(
  groups: readonly string[],
  address = '10.0.0.1',
  cluster?: string,
): NetworkInterface {
  return { id: `eni-${address}`, groups, addresses: [address], cluster };
}
