import type { Random } from '../swim/random.js';
import { DecodeError } from '../wire/decode-error.js';
import { type Coordinate, origin } from './coordinate.js';
import { distanceMs, nanosecondsOf } from './distance.js';
import { decodePingPayload, encodePingPayload } from './ping-payload.js';
import { Vivaldi } from './vivaldi.js';

/** The outcome of processing an ack's payload. */
export type LearnResult =
  /** `movedMs`: how far this node's coordinate moved. */
  | { readonly type: 'learned'; readonly movedMs: number }
  /** The coordinate or the round-trip time is invalid, so nothing changed. */
  | { readonly type: 'rejected'; readonly reason: string }
  /** The payload is not a coordinate. */
  | { readonly type: 'unreadable'; readonly reason: string };

/**
 * This node's coordinate, and those of the members that it has probed (protocol/coordinates §7).
 */
export class Coordinates {
  readonly #self: string;
  readonly #vivaldi: Vivaldi;
  readonly #cache = new Map<string, Coordinate>();
  #payload: Uint8Array;
  #rejected = 0;

  /**
   * `start` is the coordinate saved before a restart. Reusing it avoids disturbing the other nodes
   * while this one converges again.
   */
  constructor(self: string, random: Random, start: Coordinate = origin) {
    this.#self = self;
    this.#vivaldi = new Vivaldi(random, start);
    this.#cache.set(self, start);
    this.#payload = encodePingPayload(start);
  }

  /** The payload of this node's acks. */
  get payload(): Uint8Array {
    return this.#payload;
  }

  get resets(): number {
    return this.#vivaldi.resets;
  }

  get zeroRtts(): number {
    return this.#vivaldi.zeroRtts;
  }

  /** Number of rejected coordinates and round-trip times. */
  get rejected(): number {
    return this.#rejected;
  }

  /** The coordinate of a node; `undefined` if this node has not probed it successfully. */
  get(name: string): Coordinate | undefined {
    return this.#cache.get(name);
  }

  /** Updates the coordinates from the round-trip time and the payload of a direct ack. */
  learn(peer: string, rttMs: number, payload: Uint8Array): LearnResult {
    let coordinate: Coordinate;
    try {
      coordinate = decodePingPayload(payload);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      return { type: 'unreadable', reason: error.message };
    }
    const before = this.#vivaldi.coordinate;
    const reason = this.#vivaldi.observe({
      peer,
      coordinate,
      rttNanoseconds: nanosecondsOf(rttMs),
    });
    if (reason !== undefined) {
      this.#rejected += 1;
      return { type: 'rejected', reason };
    }
    const after = this.#vivaldi.coordinate;
    this.#cache.set(peer, coordinate);
    this.#cache.set(this.#self, after);
    this.#payload = encodePingPayload(after);
    return { type: 'learned', movedMs: distanceMs(before, after) };
  }

  /** Drops everything known about a member that was removed. */
  forget(peer: string): void {
    if (peer === this.#self) return;
    this.#vivaldi.forget(peer);
    this.#cache.delete(peer);
  }
}
