import type { Endpoint, Keyring, SerfInput, SerfOptions } from '@tserf/core/pure';
import type { RandomSource } from '../determinism/random-source.js';
import type { VirtualTime } from '../determinism/virtual-time.js';
import type { Network } from './network.js';

/** The interface of a host that the network uses. */
export interface Machine {
  readonly name: string;
  readonly endpoint: Endpoint;
  readonly options: SerfOptions;
  readonly keyring: Keyring | undefined;
  /** Incremented whenever the process starts or stops. */
  readonly generation: number;
  readonly isUp: boolean;
  readonly isSilent: boolean;
  /** Whether a proxy accepts connections to the port, even while the process is down. */
  readonly hasProxy: boolean;
  feed(input: SerfInput): void;
  /** Runs `action` unless the process of this `generation` has stopped. */
  whenRunning(generation: number, action: () => void): void;
  /** Adds bytes to the hash of the run. */
  trace(bytes: Uint8Array): void;
}

/** A connection. It closes when its work is done, when it is refused, or at its deadline. */
export interface Stream {
  readonly dialer: End;
  readonly ended: (outcome: StreamEnd) => void;
  deadlineMs: number;
  isOpen: boolean;
  /** Whether the network has forgotten the connection, so that none of its segments arrive. */
  isDropped: boolean;
}

/** A `refused` stream was never accepted. A `closed` or `reset` one was, but didn't finish. */
export type StreamEnd = 'done' | 'refused' | 'closed' | 'reset' | 'timeout';

/** One end of a stream: a host, and the generation of its process when the stream was opened. */
export interface End {
  readonly host: Machine;
  readonly generation: number;
}

interface Dial extends Pick<Stream, 'deadlineMs' | 'ended'> {
  /** The initial retransmission timeout of the handshake, if it differs from that of the data. */
  readonly handshakeRetransmissionMs?: number;
}

/** The initial retransmission timeout. As in TCP, it doubles with each attempt. */
const firstRetransmissionMs = 200;

/**
 * Simulates TCP between hosts. Dialing takes a round trip, and lost segments are retransmitted. A
 * stopped process or a firewall refuses connections, while a silent machine or a cut makes the
 * dialer wait until its deadline.
 */
export class Connections {
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #random: RandomSource | undefined;
  readonly hostAt: (endpoint: Endpoint) => Machine | undefined;

  /** Without `random`, segments share the network's generator with the datagrams. */
  constructor(
    time: VirtualTime,
    network: Network,
    hostAt: (endpoint: Endpoint) => Machine | undefined,
    random?: RandomSource,
  ) {
    this.#time = time;
    this.#network = network;
    this.#random = random;
    this.hostAt = hostAt;
  }

  dial(
    host: Machine,
    to: Endpoint,
    { deadlineMs, ended, handshakeRetransmissionMs }: Dial,
    connected: (stream: Stream, accepter: End) => void,
  ): Stream {
    const target = this.hostAt(to);
    const dialer = { host, generation: host.generation };
    const stream: Stream = { dialer, ended, deadlineMs, isOpen: true, isDropped: false };
    this.expireAt(stream, deadlineMs);
    // No host has this address, so the dial times out.
    if (target === undefined) return stream;
    const answer = (): void => {
      if (target.isSilent) return;
      const accepter = target.isUp ? { host: target, generation: target.generation } : undefined;
      const answered = (): void => {
        if (accepter === undefined) this.end(stream, target.hasProxy ? 'closed' : 'refused');
        else
          host.whenRunning(dialer.generation, () => stream.isOpen && connected(stream, accepter));
      };
      this.segment(stream, target, host, answered, handshakeRetransmissionMs);
    };
    this.segment(stream, host, target, answer, handshakeRetransmissionMs);
    return stream;
  }

  /** Replaces the deadline of a stream. It may be infinite. */
  expireAt(stream: Stream, deadlineMs: number): void {
    stream.deadlineMs = deadlineMs;
    if (deadlineMs === Number.POSITIVE_INFINITY) return;
    this.#time.at(deadlineMs, () => {
      if (stream.deadlineMs === deadlineMs) this.end(stream, 'timeout');
    });
  }

  /**
   * Sends a segment that the receiving process must handle, waiting if that process is paused. A
   * receiver without the encryption key closes the stream.
   */
  leg(stream: Stream, from: End, to: End, arrive: () => void): void {
    const primary = from.host.keyring?.primary;
    this.segment(stream, from.host, to.host, () =>
      to.host.whenRunning(to.generation, () => {
        if (!stream.isOpen) return;
        if (primary === undefined || to.host.keyring?.has(primary)) arrive();
        else this.end(stream, 'closed');
      }),
    );
  }

  /** Sends a segment to the other kernel, and retransmits it until it arrives or the stream ends. */
  segment(
    stream: Stream,
    from: Machine,
    to: Machine,
    arrive: () => void,
    retransmissionMs = firstRetransmissionMs,
  ): void {
    if (!stream.isOpen) return;
    const cut = this.#network.cutBetween(from.name, to.name, 'tcp');
    // A firewall resets the sender's end. If that is the accepter's, the dialer hears nothing.
    const isRejected = cut?.isFirewall === true && from === stream.dialer.host;
    const isBlocked = stream.isDropped || (cut !== undefined && !isRejected);
    const delayMs = isBlocked ? undefined : this.#network.segment(from.name, to.name, this.#random);
    if (delayMs === undefined) {
      this.#time.at(this.#time.nowMs + retransmissionMs, () =>
        this.segment(stream, from, to, arrive, 2 * retransmissionMs),
      );
    } else if (isRejected) {
      const roundTripMs = cut.isNearSender ? 0 : 2 * delayMs;
      this.#time.at(this.#time.nowMs + roundTripMs, () => this.end(stream, 'refused'));
    } else {
      this.#time.at(this.#time.nowMs + delayMs, () => stream.isOpen && arrive());
    }
  }

  end(stream: Stream, outcome: StreamEnd): void {
    if (!stream.isOpen) return;
    stream.isOpen = false;
    stream.ended(outcome);
  }
}
