import {
  decodeMessage,
  decodePushPull,
  type Endpoint,
  type ExchangeId,
  encodeMessage,
  encodePushPull,
  type OwnPushPullState,
  type Ping,
  type PushPullState,
  runSync,
} from '@tserf/core/pure';
import type { VirtualTime } from '../determinism/virtual-time.js';
import type { Connections, End, Machine, Stream, StreamEnd } from './connections.js';
import type { Network } from './network.js';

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
 * Simulates the streams that carry one exchange. Messages are really encoded and decoded. Unchecked
 * scenarios skip this for push/pull states, which dominate the cost in a large cluster.
 */
export class Streams {
  readonly #time: VirtualTime;
  readonly #network: Network;
  readonly #tcp: Connections;
  readonly #encodesStates: boolean;
  readonly #exchanges = new Map<ExchangeId, Exchange>();
  /**
   * Caches the size of a state (without user state) by member count. All simulated members are
   * about the same size.
   */
  readonly #bytesOf = new Map<number, number>();
  #lastExchange = 0;

  constructor(time: VirtualTime, network: Network, tcp: Connections, encodesStates = true) {
    this.#time = time;
    this.#network = network;
    this.#tcp = tcp;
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
    this.#tcp.dial(host, to, { deadlineMs, ended }, (stream, other) => {
      this.#lastExchange += 1;
      dialed = this.#lastExchange;
      const merged = (refusal: string | undefined): void => {
        success = refusal === undefined;
        this.#tcp.end(stream, 'done');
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
    this.#tcp.leg(exchange.stream, exchange.own, exchange.other, () => {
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
      if (outcome === 'refused' || outcome === 'closed')
        host.whenRunning(generation, () => report(false));
    };
    this.#tcp.dial(host, to, { deadlineMs, ended }, (stream, target) => {
      const bytes = encodeMessage(ping);
      this.#tcp.leg(stream, stream.dialer, target, () => {
        const arrived = decodeMessage(bytes);
        if (arrived.type !== 'ping' || arrived.node !== target.host.name) return;
        const answer = encodeMessage({
          type: 'ack',
          sequence: arrived.sequence,
          payload: undefined,
        });
        this.#tcp.leg(stream, target, stream.dialer, () => {
          const ack = decodeMessage(answer);
          this.#tcp.end(stream, 'done');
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
    this.#tcp.dial(host, to, { deadlineMs, ended: () => undefined }, (stream, target) => {
      this.#tcp.leg(stream, stream.dialer, target, () => {
        this.#tcp.end(stream, 'done');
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
}

/**
 * Returns a source port for a connection, which differs from the port that the dialer listens on.
 */
function ephemeralPort(exchange: ExchangeId): number {
  return 32_768 + (exchange % 28_000);
}
