import { networkInterfaces } from 'node:os';
import { type AddressRefusal, Networks } from '@tserf/agent/experimental';

const loopback = new Networks(['127.0.0.0/8', '::1']);

/** All of IPv4, global IPv6 unicast, and the NAT64 prefix. */
const routed = new Networks(['0.0.0.0/0', '2000::/3', '64:ff9b::/96']);

/**
 * The non-public parts of `routed`. These cover the cloud metadata services, including Azure's,
 * which uses a separate address.
 */
const internal = new Networks([
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '168.63.129.16',
  '192.0.0.0/24',
  '224.0.0.0/3',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '198.18.0.0/15',
]);

/**
 * Whether an address belongs to this machine. Connections to such addresses bypass the firewall.
 */
function isOwn(address: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap((each = []) => each);
  return new Networks(own.map((each) => each.address)).includes(address);
}

/**
 * Restricts the checks that this node runs for other members to addresses in `networks` and to
 * public addresses of other machines. Loopback is allowed if this node gossips over loopback,
 * because all members are then on the same machine and can reach it anyway.
 */
export function refusalFor(gossipAddress: string, networks: readonly string[]): AddressRefusal {
  const allowed = new Networks(networks);
  return (address) => {
    const isPublic = routed.includes(address) && !internal.includes(address);
    const isLocal = loopback.includes(gossipAddress) && loopback.includes(address);
    if (isLocal || allowed.includes(address) || (isPublic && !isOwn(address))) return undefined;
    return "not a public address of another machine (see the 'remote_checks' option)";
  };
}

/**
 * Like `refusalFor`, but for checks that inspect a page's content. The networks in `remote_checks`
 * are not allowed for such checks.
 */
export function refusalForContent(gossipAddress: string): AddressRefusal {
  const refusal = refusalFor(gossipAddress, []);
  return (address) =>
    refusal(address) &&
    "using 'contains' together with 'from' requires a public address of another machine";
}
