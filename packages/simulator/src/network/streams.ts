import {
  decodeMessage,
  decodePushPull,
  type Endpoint,
  type ExchangeId,
  encodeMessage,
  encodePushPull,
  type Keyring,
  type OwnPushPullState,
  type Ping,
  type PushPullState,
  runSync,
  type SerfInput,
  type SerfOptions,
} from '@tserf/core/pure';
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
  feed(input: SerfInput): void;
  /** Runs `action` unless the process of this `generation` has stopped. */
  whenRunning(generation: number, action: () => void): void;
  /** Adds bytes to the hash of the run. */
  trace(bytes: Uint8Array): void;
}

/** The initial retransmission timeout. As in TCP, it doubles with each attempt. */
const firstRetransmissionMs = 200;

/** A connection. It closes when its work is done, when it is refused, or at its deadline. */
interface Stream {
  readonly dialer: End;
  readonly deadlineMs: number;
  readonly ended: (outcome: StreamEnd) => void;
  isOpen: boolean;
}

type StreamEnd = 'done' | 'refused' | 'timeout';

/** One end of a stream: a host, and the generation of its process when the stream was opened. */
interface End {
  readonly host: Machine;
  readonly generation: number;
}

/** One side of a push/pull. */
interface Exchange {
  readonly stream: Stream;
  readonly own: End;
  readonly other: End;
  readonly join: boolean;
  /** The ID of the exchange on the dialing side. */
  readonly dialed: ExchangeId;
  readonly merged: (refusal: string | undefined) => void;
}

/**
 * Simulates TCP streams between hosts. Dialing takes a round trip, and lost segments are
 * retransmitted. A stopped process refuses connections, while a silent machine or a cut makes the
 * dialer wait until its deadline. Messages are really encoded and decoded. Unchecked scenarios skip
 * this for push/pull states, which dominate the cost in a large cluster.
 */
export class Streams {
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #hostAt: (endpoint: Endpoint) => Machine | undefined;
  readonly #encodesStates: boolean;
  readonly #exchanges = new Map<ExchangeId, Exchange>();
  /**
   * Caches the size of a state (without user state) by member count. All simulated members are
   * about the same size.
   */
  readonly #bytesOf = new Map<number, number>();
  #lastExchange = 0;

  constructor(
    time: VirtualTime,
    network: Network,
    hostAt: (endpoint: Endpoint) => Machine | undefined,
    encodesStates = true,
  ) {
    this.#time = time;
    this.#network = network;
    this.#hostAt = hostAt;
    this.#encodesStates = encodesStates;
  }

  /**
   * Dials for a push/pull. `finished` is called once, and is passed whether the other side's state
   * was merged.
   */
  pushPull(
    host: Machine,
    to: Endpoint,
    join: boolean,
    finished: (success: boolean) => void = () => undefined,
  ): void {
    const deadlineMs = this.#time.nowMs + host.options.swim.streamTimeoutMs;
    let success = false;
    let dialed: ExchangeId | undefined;
    const ended = (): void => {
      if (dialed !== undefined) this.#exchanges.delete(dialed);
      finished(success);
    };
    this.#dial(host, to, { deadlineMs, ended }, (stream, other) => {
      this.#lastExchange += 1;
      dialed = this.#lastExchange;
      const merged = (refusal: string | undefined): void => {
        success = refusal === undefined;
        this.#end(stream, 'done');
      };
      this.#exchanges.set(dialed, { stream, own: stream.dialer, other, join, dialed, merged });
      host.feed({ type: 'pushPullReady', exchange: dialed, join });
    });
  }

  /** Sends a node's state to the other side of an exchange. */
  sendState(id: ExchangeId, own: OwnPushPullState): void {
    const exchange = this.#exchanges.get(id);
    if (exchange === undefined) return;
    const state = { ...own, userState: runSync(own.userState) };
    const bytes = this.#encodesStates ? encodePushPull(state) : undefined;
    if (bytes !== undefined) exchange.own.host.trace(bytes);
    this.#network.counters.streamBytes += bytes?.length ?? this.#lengthOf(state);
    this.#leg(exchange.stream, exchange.own, exchange.other, () => {
      // The decoder expects the body without the type byte.
      const arrived = bytes === undefined ? state : decodePushPull(bytes.subarray(1));
      if (id === exchange.dialed) this.#takeRequest(exchange, arrived);
      else this.#takeAnswer(exchange, arrived);
    });
  }

  /** Called when a node has merged or rejected the state from an exchange. */
  merged(id: ExchangeId, refusal: string | undefined): void {
    this.#exchanges.get(id)?.merged(refusal);
  }

  /** Pings over a stream. The host gets the result unless the deadline passes first. */
  probe(host: Machine, to: Endpoint, ping: Ping, deadlineMs: number): void {
    const report = (contact: boolean): void =>
      host.feed({ type: 'streamProbeResult', sequence: ping.sequence, contact });
    const { generation } = host;
    const ended = (outcome: StreamEnd): void => {
      if (outcome === 'refused') host.whenRunning(generation, () => report(false));
    };
    this.#dial(host, to, { deadlineMs, ended }, (stream, target) => {
      const bytes = encodeMessage(ping);
      this.#leg(stream, stream.dialer, target, () => {
        const arrived = decodeMessage(bytes);
        if (arrived.type !== 'ping' || arrived.node !== target.host.name) return;
        const answer = encodeMessage({
          type: 'ack',
          sequence: arrived.sequence,
          payload: undefined,
        });
        this.#leg(stream, target, stream.dialer, () => {
          const ack = decodeMessage(answer);
          this.#end(stream, 'done');
          report(ack.type === 'ack' && ack.sequence === ping.sequence);
        });
      });
    });
  }

  /** Sends a Serf message, best effort. */
  sendUser(host: Machine, to: Endpoint, body: Uint8Array): void {
    host.trace(body);
    const deadlineMs = this.#time.nowMs + host.options.swim.streamTimeoutMs;
    const from = host.endpoint;
    this.#dial(host, to, { deadlineMs, ended: () => undefined }, (stream, target) => {
      this.#leg(stream, stream.dialer, target, () => {
        this.#end(stream, 'done');
        const message = { type: 'user', body } as const;
        target.host.feed({ type: 'message', message, from, via: 'stream' });
      });
    });
  }

  #lengthOf({ nodes, userState }: PushPullState): number {
    let bytes = this.#bytesOf.get(nodes.length);
    if (bytes === undefined) {
      bytes = encodePushPull({ join: false, nodes, userState: new Uint8Array() }).length;
      this.#bytesOf.set(nodes.length, bytes);
    }
    return bytes + userState.length;
  }

  #takeRequest(exchange: Exchange, state: PushPullState): void {
    this.#lastExchange += 1;
    const accepted = this.#lastExchange;
    const { host } = exchange.other;
    this.#exchanges.set(accepted, {
      ...exchange,
      own: exchange.other,
      other: exchange.own,
      merged: () => this.#exchanges.delete(accepted),
    });
    const from = { host: exchange.own.host.endpoint.host, port: ephemeralPort(accepted) };
    host.feed({ type: 'pushPullRequest', exchange: accepted, state, from });
  }

  #takeAnswer(exchange: Exchange, state: PushPullState): void {
    const { dialed, join } = exchange;
    exchange.other.host.feed({ type: 'pushPullAnswer', exchange: dialed, join, state });
  }

  #dial(
    host: Machine,
    to: Endpoint,
    how: Pick<Stream, 'deadlineMs' | 'ended'>,
    connected: (stream: Stream, accepter: End) => void,
  ): void {
    const target = this.#hostAt(to);
    const dialer = { host, generation: host.generation };
    const stream: Stream = { dialer, ...how, isOpen: true };
    this.#time.at(how.deadlineMs, () => this.#end(stream, 'timeout'));
    // No host has this address, so the dial times out.
    if (target === undefined) return;
    this.#segment(stream, host, target, () => {
      if (target.isSilent) return;
      const accepter = target.isUp ? { host: target, generation: target.generation } : undefined;
      this.#segment(stream, target, host, () => {
        if (accepter === undefined) this.#end(stream, 'refused');
        else
          host.whenRunning(dialer.generation, () => stream.isOpen && connected(stream, accepter));
      });
    });
  }

  /**
   * Sends a segment that the receiving process must handle, waiting if that process is paused. A
   * receiver without the encryption key closes the stream.
   */
  #leg(stream: Stream, from: End, to: End, arrive: () => void): void {
    const primary = from.host.keyring?.primary;
    this.#segment(stream, from.host, to.host, () =>
      to.host.whenRunning(to.generation, () => {
        if (!stream.isOpen) return;
        if (primary === undefined || to.host.keyring?.has(primary)) arrive();
        else this.#end(stream, 'refused');
      }),
    );
  }

  /** Sends a segment, and retransmits it until it arrives or the stream closes. */
  #segment(
    stream: Stream,
    from: Machine,
    to: Machine,
    arrive: () => void,
    retransmissionMs = firstRetransmissionMs,
  ): void {
    if (!stream.isOpen) return;
    const isCut = this.#network.cutBetween(from.name, to.name) !== undefined;
    const delayMs = isCut ? undefined : this.#network.segment();
    if (delayMs !== undefined) {
      this.#time.at(this.#time.nowMs + delayMs, () => stream.isOpen && arrive());
      return;
    }
    this.#time.at(this.#time.nowMs + retransmissionMs, () =>
      this.#segment(stream, from, to, arrive, 2 * retransmissionMs),
    );
  }

  #end(stream: Stream, outcome: StreamEnd): void {
    if (!stream.isOpen) return;
    stream.isOpen = false;
    stream.ended(outcome);
  }
}

/**
 * Returns a source port for a connection, which differs from the port that the dialer listens on.
 */
function ephemeralPort(exchange: ExchangeId): number {
  return 32_768 + (exchange % 28_000);
}
