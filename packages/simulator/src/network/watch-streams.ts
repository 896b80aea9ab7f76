import type { Endpoint, PortState, SerfEffect, WatchEnd, WatchId } from '@tserf/core/pure';
import type { VirtualTime } from '../determinism/virtual-time.js';
import type { Connections, End, Machine, Stream, StreamEnd } from './connections.js';
import { isAmong, type Nodes } from './network.js';

/** The watcher's kernel probes an idle stream this often, and gives up after the timeout. */
const keepAlive = { intervalMs: 30_000, timeoutMs: 10_000 };

/** As on Linux. A single lost segment therefore fails a port check with the `lan` profile. */
const handshakeRetransmissionMs = 1_000;

const watchEnds: Record<StreamEnd, WatchEnd> = {
  done: 'goodbye',
  refused: 'reset',
  closed: 'closed',
  reset: 'reset',
  timeout: 'failed',
};

const portStates: Record<StreamEnd, PortState> = {
  done: 'open',
  refused: 'refused',
  closed: 'open',
  reset: 'open',
  timeout: 'silent',
};

type Effect<Type> = Extract<SerfEffect, { type: Type }>;

interface Watch {
  readonly stream: Stream;
  /** Unknown until the handshake is complete. */
  accepter: End | undefined;
}

/** Simulates the streams that watchers hold to other members, and their port checks. */
export class WatchStreams {
  readonly #time: VirtualTime;
  readonly #tcp: Connections;
  /** The open streams of each watcher. */
  readonly #watches = new Map<Machine, Map<WatchId, Watch>>();

  constructor(time: VirtualTime, tcp: Connections) {
    this.#time = time;
    this.#tcp = tcp;
  }

  /** The two ends of each connected stream. */
  *connected(): Generator<{ stream: Stream; watcher: Machine; member: Machine }> {
    for (const [watcher, watches] of this.#watches) {
      for (const { stream, accepter } of watches.values())
        if (accepter !== undefined) yield { stream, watcher, member: accepter.host };
    }
  }

  /** The kernel of a paused member accepts the connection, but only its process answers the hello. */
  watch(host: Machine, { watch: id, to }: Effect<'watch'>): void {
    const tcp = this.#tcp;
    const { generation } = host;
    const watches = this.#watches.get(host) ?? new Map<WatchId, Watch>();
    this.#watches.set(host, watches);
    const deadlineMs = this.#time.nowMs + host.options.swim.streamTimeoutMs;
    const ended = (outcome: StreamEnd): void =>
      host.whenRunning(generation, () => {
        if (!watches.delete(id)) return;
        host.feed({ type: 'watchEnded', watch: id, end: watchEnds[outcome] });
      });
    const connected = (stream: Stream, accepter: End): void => {
      watches.set(id, { stream, accepter });
      tcp.leg(stream, stream.dialer, accepter, () =>
        tcp.leg(stream, accepter, stream.dialer, () => {
          this.#keepAlive(stream, accepter, to);
          host.feed({ type: 'watchOpened', watch: id });
        }),
      );
    };
    const stream = tcp.dial(host, to, { deadlineMs, ended, handshakeRetransmissionMs }, connected);
    watches.set(id, { stream, accepter: undefined });
  }

  unwatch(host: Machine, id: WatchId): void {
    const watches = this.#watches.get(host);
    const watch = watches?.get(id);
    watches?.delete(id);
    if (watch !== undefined) this.#tcp.end(watch.stream, 'done');
  }

  checkPort(host: Machine, { watch, to, timeoutMs }: Effect<'checkPort'>): void {
    const { generation } = host;
    const deadlineMs = this.#time.nowMs + timeoutMs;
    const ended = (outcome: StreamEnd): void => {
      const port = portStates[outcome];
      host.whenRunning(generation, () => host.feed({ type: 'portChecked', watch, port }));
    };
    this.#tcp.dial(host, to, { deadlineMs, ended, handshakeRetransmissionMs }, (stream) =>
      this.#tcp.end(stream, 'done'),
    );
  }

  /**
   * Ends the streams of a process that has stopped. If it has left, it says goodbye. Otherwise its
   * kernel closes them, unless the whole machine is down.
   */
  stopped(host: Machine, hasLeft: boolean): void {
    for (const id of this.#watches.get(host)?.keys() ?? []) this.unwatch(host, id);
    if (host.isSilent) return;
    const outcome = hasLeft ? 'done' : 'closed';
    for (const { stream, watcher, member } of this.connected()) {
      if (member === host)
        this.#tcp.segment(stream, host, watcher, () => this.#tcp.end(stream, outcome));
    }
  }

  /** Closes or resets the streams from and to these nodes. */
  end(nodes: Nodes, outcome: 'closed' | 'reset'): void {
    for (const stream of this.#streamsOf(nodes)) this.#tcp.end(stream, outcome);
  }

  /** Drops the streams from and to these nodes, without telling either end. */
  drop(nodes: Nodes): void {
    for (const stream of this.#streamsOf(nodes)) stream.isDropped = true;
  }

  #streamsOf(nodes: Nodes): Stream[] {
    return [...this.connected()]
      .filter(({ watcher, member }) => isAmong(nodes, watcher.name) || isAmong(nodes, member.name))
      .map(({ stream }) => stream);
  }

  /** A kernel that no longer knows the connection answers the probe with a reset. */
  #keepAlive(stream: Stream, accepter: End, to: Endpoint): void {
    const tcp = this.#tcp;
    const { host: watcher } = stream.dialer;
    const { host: member } = accepter;
    const answer = (): void => {
      if (member.isSilent || tcp.hostAt(to) !== member) return;
      const isKnown = member.generation === accepter.generation;
      tcp.segment(stream, member, watcher, () => {
        if (isKnown) this.#keepAlive(stream, accepter, to);
        else tcp.end(stream, 'reset');
      });
    };
    tcp.expireAt(stream, Number.POSITIVE_INFINITY);
    this.#time.at(this.#time.nowMs + keepAlive.intervalMs, () => {
      if (!stream.isOpen) return;
      tcp.expireAt(stream, this.#time.nowMs + keepAlive.timeoutMs);
      tcp.segment(stream, watcher, member, answer);
    });
  }
}
