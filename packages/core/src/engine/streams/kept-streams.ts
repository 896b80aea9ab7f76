import type { Connection } from '../../net/connection.js';
import { type Endpoint, sameEndpoint } from '../../wire/endpoint.js';

/**
 * How long the dialing side keeps an unused stream. It is shorter than a reboot, after which the
 * stream would look open although its other end is gone.
 */
export const keptIdleMs = 2_000;

/**
 * Maximum number of kept streams in each direction. Beyond that, a stream carries one message, as
 * in Serf.
 */
export const keptLimit = 128;

/** Lower than the total, so that a member that hangs can't use up all the streams. */
export const keptPerPeerLimit = 16;

/** An outbound stream that may carry further user messages (protocol/wire §10.5). */
export interface KeptStream {
  readonly to: Endpoint;
  readonly connection: Connection;
  /** Number of messages that the peer has confirmed. */
  receipts: number;
}

/** Tracks the outbound streams that are waiting for a receipt or for their next message. */
export class KeptStreams {
  readonly #busy = new Set<KeptStream>();
  /** When each unused stream expires, in the order in which they became idle. */
  readonly #idle = new Map<KeptStream, number>();

  /**
   * Takes the most recently used stream to `to`, so that surplus streams expire. The caller must
   * pass it to `keep` or `forget`.
   */
  take(to: Endpoint, nowMs: number): KeptStream | undefined {
    let latest: KeptStream | undefined;
    for (const [stream, expiresMs] of this.#idle) {
      // The stream's own timeout may be overdue, if this thread was suspended.
      if (nowMs >= expiresMs || !stream.connection.isQuiet()) {
        this.#idle.delete(stream);
        stream.connection.destroy();
      } else if (sameEndpoint(stream.to, to)) latest = stream;
    }
    if (latest === undefined) return undefined;
    this.#idle.delete(latest);
    this.#busy.add(latest);
    return latest;
  }

  /**
   * Tracks a new stream, unless a limit has been reached. The caller must pass the result to `keep`
   * or `forget`.
   */
  add(to: Endpoint, connection: Connection): KeptStream | undefined {
    const all = [...this.#busy, ...this.#idle.keys()];
    const toPeer = all.filter((stream) => sameEndpoint(stream.to, to));
    if (all.length >= keptLimit || toPeer.length >= keptPerPeerLimit) return undefined;
    const stream = { to, connection, receipts: 0 };
    this.#busy.add(stream);
    return stream;
  }

  /** Makes a stream available again, after the peer has confirmed its message. */
  keep(stream: KeptStream, nowMs: number): void {
    stream.receipts += 1;
    stream.connection.expireAfter(keptIdleMs);
    this.#busy.delete(stream);
    this.#idle.set(stream, nowMs + keptIdleMs);
  }

  /** Stops tracking a stream that is in use. The caller closes it. */
  forget(stream: KeptStream): void {
    this.#busy.delete(stream);
  }
}
