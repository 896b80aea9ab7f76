import type { Coordinate } from './coordinate.js';

const nanosecondsPerSecond = 1e9;
const nanosecondsPerMillisecond = 1e6;

/** The length of a vector. */
export function magnitude(vec: readonly number[]): number {
  let sum = 0;
  for (const part of vec) sum += part * part;
  return Math.sqrt(sum);
}

/**
 * The distance between two coordinates in seconds, without their adjustments (protocol/coordinates
 * §3). Both must have the same number of dimensions.
 */
export function rawDistanceSeconds(one: Coordinate, other: Coordinate): number {
  const between = one.vec.map((part, index) => part - (other.vec[index] as number));
  return magnitude(between) + one.height + other.height;
}

/**
 * The estimated round-trip time between two nodes in whole nanoseconds. It is truncated rather than
 * rounded, which affects the last digits of all derived values.
 */
export function distanceNanoseconds(one: Coordinate, other: Coordinate): number {
  const raw = rawDistanceSeconds(one, other);
  const adjusted = raw + one.adjustment + other.adjustment;
  return Math.trunc((adjusted > 0 ? adjusted : raw) * nanosecondsPerSecond);
}

/**
 * The estimated round-trip time in seconds, as used by the update rules of protocol/coordinates §5.
 */
export function distanceSeconds(one: Coordinate, other: Coordinate): number {
  return secondsOf(distanceNanoseconds(one, other));
}

/**
 * Estimates the round-trip time between two nodes in milliseconds. Returns NaN if the coordinates
 * have different dimensionality.
 */
export function distanceMs(one: Coordinate, other: Coordinate): number {
  if (one.vec.length !== other.vec.length) return Number.NaN;
  return secondsOf(distanceNanoseconds(one, other)) * 1_000;
}

/**
 * Converts whole nanoseconds to seconds. Like Go, it converts the whole seconds and the remainder
 * separately, which rounds differently from a single division.
 */
export function secondsOf(nanoseconds: number): number {
  const rest = nanoseconds % nanosecondsPerSecond;
  return (nanoseconds - rest) / nanosecondsPerSecond + rest / nanosecondsPerSecond;
}

/** Converts milliseconds to whole nanoseconds. */
export function nanosecondsOf(milliseconds: number): number {
  return Math.round(milliseconds * nanosecondsPerMillisecond);
}
