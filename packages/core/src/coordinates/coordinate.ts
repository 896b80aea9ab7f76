/**
 * A node's estimated position in an abstract space (protocol/coordinates §1). The distance between
 * two coordinates predicts the round-trip time between the nodes. Lengths are in seconds.
 * Coordinates are immutable.
 */
export interface Coordinate {
  /** The Euclidean component. */
  readonly vec: readonly number[];
  /** The uncertainty of the position. Dimensionless, at most 1.5. */
  readonly error: number;
  /**
   * An offset added to every distance, based on the average error of recent measurements. May be
   * negative.
   */
  readonly adjustment: number;
  /** The latency of the node's access link, which is part of every path. */
  readonly height: number;
}

export const dimensions = 8;

export const maxError = 1.5;

/** The minimum latency of an access link, in seconds. */
export const minHeight = 1e-5;

/**
 * Positions closer than this, in seconds, count as identical. It is also the minimum round-trip
 * time.
 */
export const zeroThreshold = 1e-6;

/** Larger lengths, in seconds, are implausible (protocol/coordinates §10, 1). */
const maxPlausibleSeconds = 60;

/** The initial position of every node. */
export const origin: Coordinate = originOf(dimensions);

export function originOf(count: number): Coordinate {
  return {
    vec: new Array<number>(count).fill(0),
    error: maxError,
    adjustment: 0,
    height: minHeight,
  };
}

/** Whether all numbers are finite. */
export function allFinite({ vec, error, adjustment, height }: Coordinate): boolean {
  return [...vec, error, adjustment, height].every(Number.isFinite);
}

/**
 * Returns why a received coordinate is invalid, or `undefined`. Unlike Serf, this also rejects
 * implausible positions, because a single one would ruin this node's own position
 * (protocol/coordinates §10, 1 and 2).
 */
export function coordinateProblem(coordinate: Coordinate, count: number): string | undefined {
  const { vec, error, adjustment, height } = coordinate;
  if (vec.length !== count) return "dimensions aren't compatible";
  if (!allFinite(coordinate)) return 'coordinate is invalid';
  if (error < 0 || height < 0) return 'coordinate is invalid: a negative error or height';
  if ([...vec, adjustment, height].some((length) => Math.abs(length) > maxPlausibleSeconds)) {
    return `coordinate is invalid: a component exceeds ${maxPlausibleSeconds} s`;
  }
  return undefined;
}
