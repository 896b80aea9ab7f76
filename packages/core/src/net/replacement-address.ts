import { privateAddresses } from './advertise.js';
import type { NetworkAddress } from './interfaces.js';

export interface ReplacementInput {
  /** The advertised address, which is gone. */
  readonly lost: NetworkAddress;
  /** The interface that had the default route when the node started, if any did. */
  readonly firstDefaultInterface: string | undefined;
  /** The interface of the address that the node started with. */
  readonly firstInterface: string;
  /** All addresses of active interfaces. */
  readonly addresses: readonly NetworkAddress[];
  /** The interface with the default route, if there is one. */
  readonly defaultInterface: string | undefined;
}

/**
 * Chooses the address that replaces a lost one: a private address on the interface with the default
 * route, or else on the lost one's interface. No other will do, because a machine that is offline
 * often still has the address of a bridge for containers.
 */
export function replacementAddress(input: ReplacementInput): NetworkAddress | undefined {
  const { lost, firstInterface, firstDefaultInterface = firstInterface } = input;
  // A node that preferred another network to the default route, such as an overlay, stays on it.
  const interfaces =
    firstInterface === firstDefaultInterface
      ? [input.defaultInterface, lost.interface]
      : [lost.interface];
  // After a link comes up, its IPv6 address often appears seconds before the one from DHCP.
  const candidates = privateAddresses(input).filter(
    ({ address }) => address.includes(':') === lost.address.includes(':'),
  );
  return interfaces.flatMap((name) => candidates.filter((each) => each.interface === name))[0];
}
