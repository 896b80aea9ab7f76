import type { Random } from '../swim/random.js';
import {
  allFinite,
  type Coordinate,
  coordinateProblem,
  maxError,
  origin,
  originOf,
  zeroThreshold,
} from './coordinate.js';
import { distanceSeconds, rawDistanceSeconds, secondsOf } from './distance.js';
import { pushed } from './force.js';

/** How quickly the error estimate adapts to new measurements. */
const errorGain = 0.25;
/** How far one measurement moves the position. */
const movementGain = 0.25;
/** The number of measurements that determine the adjustment. */
const adjustmentWindow = 20;
/**
 * The scale of the gravity toward the origin, in seconds. Gravity keeps the cluster as a whole from
 * drifting.
 */
const gravityScaleSeconds = 150;
/** A longer round-trip time indicates a stalled process rather than network latency. */
const maxRttNanoseconds = 10e9;

/** A measured round-trip time to a peer, with the peer's coordinate. */
export interface Observation {
  readonly peer: string;
  readonly coordinate: Coordinate;
  /** Whole nanoseconds. */
  readonly rttNanoseconds: number;
}

/**
 * Computes a node's coordinate from round-trip times, using Vivaldi with heights, adjustments and
 * gravity. The arithmetic matches Serf's bit for bit (protocol/coordinates §5), so that mixed
 * clusters agree on distances.
 */
export class Vivaldi {
  readonly #random: Random;
  readonly #origin: Coordinate;
  readonly #latencies = new LatencyFilter();
  #coordinate: Coordinate;
  #residuals: number[] = [];
  #nextResidual = 0;
  #resets = 0;
  #zeroRtts = 0;

  /**
   * `start` is the coordinate saved before a restart. It sets the dimensionality for all
   * coordinates.
   */
  constructor(random: Random, start: Coordinate = origin) {
    this.#random = random;
    this.#origin = originOf(start.vec.length);
    this.#coordinate = start;
    this.#clearHistory();
  }

  get coordinate(): Coordinate {
    return this.#coordinate;
  }

  /** The number of times that the coordinate became invalid and was reset. */
  get resets(): number {
    return this.#resets;
  }

  /**
   * Number of zero round-trip times, which occur between two nodes on a machine with a coarse
   * clock.
   */
  get zeroRtts(): number {
    return this.#zeroRtts;
  }

  /**
   * Updates the coordinate from one measurement. Returns why the measurement was rejected, or
   * `undefined`.
   *
   * A peer can claim a barely plausible coordinate, such as a huge height close to this node. A
   * single update would then move this node to an implausible position, which other members would
   * reject or, if they run Serf, follow (protocol/coordinates §10, 1). Such updates are discarded.
   */
  observe({ peer, coordinate, rttNanoseconds }: Observation): string | undefined {
    const problem = coordinateProblem(coordinate, this.#origin.vec.length);
    if (problem !== undefined) return problem;
    if (!(rttNanoseconds >= 0 && rttNanoseconds <= maxRttNanoseconds)) {
      return `round trip time not in valid range, duration ${rttNanoseconds} ns is not a positive value less than 10s`;
    }
    if (rttNanoseconds === 0) this.#zeroRtts += 1;

    const rttSeconds = this.#latencies.add(peer, secondsOf(rttNanoseconds));
    const before = { coordinate: this.#coordinate, residual: this.#residuals[this.#nextResidual] };
    this.#attract(coordinate, rttSeconds);
    this.#adjust(coordinate, rttSeconds);
    this.#applyGravity();
    if (!allFinite(this.#coordinate)) {
      this.#reset();
      return undefined;
    }
    const resultProblem = coordinateProblem(this.#coordinate, this.#origin.vec.length);
    if (resultProblem === undefined)
      this.#nextResidual = (this.#nextResidual + 1) % adjustmentWindow;
    else {
      this.#coordinate = before.coordinate;
      this.#residuals[this.#nextResidual] = before.residual as number;
    }
    return resultProblem && `the result would be implausible: ${resultProblem}`;
  }

  /** Drops the latency samples of a peer that was removed. */
  forget(peer: string): void {
    this.#latencies.forget(peer);
  }

  #attract(other: Coordinate, rttSeconds: number): void {
    const own = this.#coordinate;
    const distance = distanceSeconds(own, other);
    const rtt = Math.max(rttSeconds, zeroThreshold);
    const relativeError = Math.abs(distance - rtt) / rtt;
    const total = Math.max(own.error + other.error, zeroThreshold);
    const weight = own.error / total;
    const error = Math.min(
      errorGain * weight * relativeError + own.error * (1 - errorGain * weight),
      maxError,
    );
    const force = movementGain * weight * (rtt - distance);
    this.#coordinate = pushed({ ...own, error: Math.max(error, 0) }, force, other, this.#random);
  }

  /** Empty slots are included in the average, so the first measurements have little effect. */
  #adjust(other: Coordinate, rttSeconds: number): void {
    this.#residuals[this.#nextResidual] = rttSeconds - rawDistanceSeconds(this.#coordinate, other);
    const sum = this.#residuals.reduce((total, residual) => total + residual, 0);
    this.#coordinate = { ...this.#coordinate, adjustment: sum / (2 * adjustmentWindow) };
  }

  #applyGravity(): void {
    const share = distanceSeconds(this.#origin, this.#coordinate) / gravityScaleSeconds;
    this.#coordinate = pushed(this.#coordinate, -(share * share), this.#origin, this.#random);
  }

  /**
   * Resets the coordinate. Also clears the history, which would otherwise make the next coordinates
   * invalid again (protocol/coordinates §10, 1).
   */
  #reset(): void {
    this.#resets += 1;
    this.#coordinate = this.#origin;
    this.#clearHistory();
  }

  #clearHistory(): void {
    this.#latencies.clear();
    this.#residuals = new Array<number>(adjustmentWindow).fill(0);
    this.#nextResidual = 0;
  }
}

/** Number of samples kept per peer, to filter out latency spikes (protocol/coordinates §5, 4). */
const samplesPerPeer = 3;

/** A moving median of each peer's round-trip times. */
export class LatencyFilter {
  readonly #latest = new Map<string, number[]>();

  /** Adds a sample in seconds and returns the median. With two samples, that is the larger one. */
  add(peer: string, rttSeconds: number): number {
    const latest = [...(this.#latest.get(peer) ?? []), rttSeconds].slice(-samplesPerPeer);
    this.#latest.set(peer, latest);
    const sorted = latest.toSorted((one, other) => one - other);
    return sorted[Math.floor(sorted.length / 2)] as number;
  }

  forget(peer: string): void {
    this.#latest.delete(peer);
  }

  clear(): void {
    this.#latest.clear();
  }
}
