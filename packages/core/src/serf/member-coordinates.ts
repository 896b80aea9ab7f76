import type { Coordinate } from '../coordinates/coordinate.js';
import { Coordinates } from '../coordinates/coordinates.js';
import type { SwimNotice } from '../swim/output.js';
import type { SerfContext } from './context.js';

/** Coordinate statistics. All are 0 if coordinates are disabled. */
export interface CoordinateCounters {
  /** How often this node's coordinate became invalid and was reset. */
  readonly resets: number;
  /** Number of invalid coordinates and round-trip times from other members. */
  readonly rejected: number;
  /** Number of zero round-trip times (`serf.coordinate.zero-rtt`). */
  readonly zeroRtts: number;
}

/**
 * Updates this node's network coordinate from the round-trip times of its probes
 * (protocol/coordinates §6).
 */
export class MemberCoordinates {
  readonly #context: SerfContext;
  readonly #coordinates: Coordinates | undefined;
  #unreadable = 0;

  /** `start` is the coordinate saved before a restart. */
  constructor(context: SerfContext, start?: Coordinate) {
    this.#context = context;
    const { self, random, options } = context;
    if (!options.disableCoordinates) this.#coordinates = new Coordinates(self, random, start);
  }

  get areEnabled(): boolean {
    return this.#coordinates !== undefined;
  }

  /** The payload of this node's acks. */
  get payload(): Uint8Array | undefined {
    return this.#coordinates?.payload;
  }

  get counters(): CoordinateCounters {
    return {
      resets: this.#coordinates?.resets ?? 0,
      rejected: (this.#coordinates?.rejected ?? 0) + this.#unreadable,
      zeroRtts: this.#coordinates?.zeroRtts ?? 0,
    };
  }

  coordinate(node: string): Coordinate | undefined {
    return this.#coordinates?.get(node);
  }

  /**
   * Called when a member acks a direct probe in time. There is no payload if the member has
   * coordinates disabled.
   */
  measured({ member, rttMs, payload }: Extract<SwimNotice, { type: 'pingComplete' }>): void {
    if (this.#coordinates === undefined || payload === undefined || payload.length === 0) return;
    const { swim, emit } = this.#context;
    const result = this.#coordinates.learn(member.name, rttMs, payload);
    if (result.type === 'learned') {
      swim.metrics.add('serf.coordinate.adjustment-ms', result.movedMs);
      return;
    }
    if (result.type === 'unreadable') this.#unreadable += 1;
    const { reason } = result;
    emit({ type: 'report', code: 'coordinateRejected', node: member.name, reason });
  }

  /** Drops the coordinate of a member that was removed. */
  forget(node: string): void {
    this.#coordinates?.forget(node);
  }
}
