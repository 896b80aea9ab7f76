import { AddressError, isLoopback } from '../common/host-port.js';
import type { NetworkAddress } from '../net/interfaces.js';
import { replacementAddress } from '../net/replacement-address.js';
import type { World } from './world.js';

/** The machine's network, as `net/interfaces.ts` reads it. */
export interface NetworkView {
  readonly addresses: readonly NetworkAddress[];
  readonly defaultInterface: string | undefined;
}

export interface AddressWatchParts {
  readonly world: Pick<World, 'nowMs' | 'at'>;
  /** Called when the advertised address is gone, and when the node has one again. */
  readonly report: (host: string, isGone: boolean) => void;
  readonly networkAddresses: () => readonly NetworkAddress[];
  readonly defaultInterface: (addresses: readonly NetworkAddress[]) => Promise<string | undefined>;
  /** Advertises another address. Undefined if this node must keep the one that it has. */
  readonly move: ((to: NetworkAddress) => void) | undefined;
  /** Called for an unexpected error, which indicates a bug. */
  readonly failed: (error: unknown) => void;
}

/** Node.js has no notification of address changes, so they are polled for. */
const intervalMs = { present: 5_000, missing: 2_000 };

/** How long a probe that began while the address was missing may still be running. */
const aftermathMs = 10_000;

/**
 * Notices when the advertised address disappears from the machine, as after a new DHCP lease. It
 * reports that, or moves the node to the address that has replaced it.
 */
export class AddressWatch {
  readonly #parts: AddressWatchParts;
  readonly #first: {
    readonly firstInterface: string;
    readonly firstDefaultInterface: string | undefined;
  };
  #advertised: NetworkAddress;
  /** An address is `missing` after one check, and `gone` after the next, so a blip does nothing. */
  #state: 'present' | 'missing' | 'gone' = 'present';
  #lastMissedMs = Number.NEGATIVE_INFINITY;

  /**
   * Starts watching `host`, unless it can't disappear or isn't an address of this machine, as behind
   * NAT.
   */
  static start(
    host: string,
    network: NetworkView,
    parts: AddressWatchParts,
  ): AddressWatch | undefined {
    const advertised = network.addresses.find(({ address }) => address === host);
    if (advertised === undefined || isLoopback(host)) return undefined;
    return new AddressWatch(advertised, network, parts);
  }

  private constructor(advertised: NetworkAddress, network: NetworkView, parts: AddressWatchParts) {
    this.#parts = parts;
    this.#advertised = advertised;
    this.#first = {
      firstInterface: advertised.interface,
      firstDefaultInterface: network.defaultInterface,
    };
    this.#scheduleCheck();
  }

  /** Whether the address is missing right now, or was a moment ago. Acks are sent to it. */
  explainsLostAcks(): boolean {
    const isRecent = this.#parts.world.nowMs() - this.#lastMissedMs < aftermathMs;
    return isRecent || this.#addressesIfMissing() !== undefined;
  }

  #scheduleCheck(): void {
    const { world, failed } = this.#parts;
    const delayMs = this.#state === 'present' ? intervalMs.present : intervalMs.missing;
    world.at(world.nowMs() + delayMs, () => {
      this.#check().then(() => this.#scheduleCheck(), failed);
    });
  }

  async #check(): Promise<void> {
    const { world, move } = this.#parts;
    const addresses = this.#addressesIfMissing();
    if (addresses === undefined) {
      this.#enter('present');
      return this.#returnToFirstInterface();
    }
    this.#lastMissedMs = world.nowMs();
    if (this.#state === 'present') return this.#enter('missing');
    if (move === undefined) return this.#enter('gone');

    const replacement = await this.#replacementAmong(addresses);
    if (replacement === undefined) return this.#enter('gone');
    this.#moveTo(replacement);
    this.#enter('present');
  }

  /** A second network that stood in during an outage may not reach the other members at all. */
  async #returnToFirstInterface(): Promise<void> {
    const { firstInterface } = this.#first;
    if (this.#advertised.interface === firstInterface) return;
    const replacement = await this.#replacementAmong(this.#addresses() ?? []);
    if (replacement?.interface === firstInterface) this.#moveTo(replacement);
  }

  async #replacementAmong(addresses: readonly NetworkAddress[]) {
    const defaultInterface = await this.#parts.defaultInterface(addresses);
    const lost = this.#advertised;
    return replacementAddress({ ...this.#first, lost, addresses, defaultInterface });
  }

  #moveTo(address: NetworkAddress): void {
    this.#advertised = address;
    this.#parts.move?.(address);
  }

  #enter(state: 'present' | 'missing' | 'gone'): void {
    const isGone = state === 'gone';
    const isNews = isGone !== (this.#state === 'gone');
    this.#state = state;
    if (isNews) this.#parts.report(this.#advertised.address, isGone);
  }

  /** Returns the machine's addresses if the advertised one is known not to be among them. */
  #addressesIfMissing(): readonly NetworkAddress[] | undefined {
    const addresses = this.#addresses();
    const isPresent = addresses?.some(({ address }) => address === this.#advertised.address);
    return isPresent ? undefined : addresses;
  }

  #addresses(): readonly NetworkAddress[] | undefined {
    try {
      return this.#parts.networkAddresses();
    } catch (error) {
      // Listing them needs a socket, and the process may have no file descriptor left.
      if (error instanceof AddressError) return undefined;
      throw error;
    }
  }
}
