import type { Endpoint } from '../wire/endpoint.js';
import type { Ping } from '../wire/messages.js';
import type { Token } from './input.js';
import { type Random, randomIndex } from './random.js';

/** An outstanding ping, tagged with why it was sent. */
export type OpenPing =
  /** One of this node's own probes. */
  | { readonly type: 'probe' }
  /** Sent on behalf of another member, which gets an ack or a nack with its own sequence number. */
  | {
      readonly type: 'relay';
      readonly requester: Endpoint;
      readonly requesterSequence: number;
      nackIsDue: boolean;
    }
  /** Sent on behalf of the Serf layer. */
  | {
      readonly type: 'onDemand';
      readonly token: Token;
      readonly sentMs: number;
      readonly to: Endpoint;
      readonly ping: Omit<Ping, 'sequence'>;
      /** Whether to fall back to TCP on timeout. */
      triesStream: boolean;
    };

/** Limits on the number of pings that other members or the Serf layer can trigger. */
const relayLimit = 4_096;
const onDemandLimit = 1_024;

/**
 * This node's outstanding pings, by sequence number. The initial number is random because the
 * sender of an ack isn't verified, so any node could forge acks for predictable numbers
 * (protocol/membership §11.4).
 */
export class OpenPings {
  readonly #open = new Map<number, OpenPing>();
  readonly #counts = { probe: 0, relay: 0, onDemand: 0 };
  #lastSequence: number;

  constructor(random: Random) {
    this.#lastSequence = randomIndex(2 ** 32, random);
  }

  get size(): number {
    return this.#open.size;
  }

  /** Whether there is room for another ping of this type. */
  hasRoomFor(type: 'relay' | 'onDemand'): boolean {
    return this.#counts[type] < (type === 'relay' ? relayLimit : onDemandLimit);
  }

  /** Adds a ping and returns its sequence number. */
  open(ping: OpenPing): number {
    do {
      this.#lastSequence = (this.#lastSequence + 1) >>> 0;
    } while (this.#open.has(this.#lastSequence));
    this.#open.set(this.#lastSequence, ping);
    this.#counts[ping.type] += 1;
    return this.#lastSequence;
  }

  get(sequence: number): OpenPing | undefined {
    return this.#open.get(sequence);
  }

  close(sequence: number): void {
    const ping = this.#open.get(sequence);
    if (ping === undefined) return;
    this.#open.delete(sequence);
    this.#counts[ping.type] -= 1;
  }
}
