import type { Random } from '../swim/random.js';
import { type Coordinate, minHeight, zeroThreshold } from './coordinate.js';
import { magnitude } from './distance.js';

/** A unit vector and the distance between the two points, which is 0 if they coincide. */
export interface Direction {
  readonly unit: readonly number[];
  readonly distance: number;
}

/**
 * The direction from `other` to `one`. It is random if both are at the same position, so that the
 * nodes move apart (protocol/coordinates §4).
 */
export function direction(
  one: readonly number[],
  other: readonly number[],
  random: Random,
): Direction {
  const between = one.map((part, index) => part - (other[index] as number));
  const distance = magnitude(between);
  if (distance > zeroThreshold) return { unit: scaled(between, 1 / distance), distance };
  const randomVec = one.map(() => random() - 0.5);
  const length = magnitude(randomVec);
  if (length > zeroThreshold) return { unit: scaled(randomVec, 1 / length), distance: 0 };
  return { unit: one.map((_, index) => (index === 0 ? 1 : 0)), distance: 0 };
}

/**
 * Moves a coordinate `force` seconds away from `from`, or toward it if `force` is negative
 * (protocol/coordinates §4).
 */
export function pushed(
  moved: Coordinate,
  force: number,
  from: Coordinate,
  random: Random,
): Coordinate {
  const { unit, distance } = direction(moved.vec, from.vec, random);
  const vec = moved.vec.map((part, index) => part + (unit[index] as number) * force);
  if (distance <= zeroThreshold) return { ...moved, vec };
  const height = ((moved.height + from.height) * force) / distance + moved.height;
  return { ...moved, vec, height: Math.max(height, minHeight) };
}

/** Callers multiply by the reciprocal, because dividing would change the last digit. */
function scaled(vec: readonly number[], factor: number): number[] {
  return vec.map((part) => part * factor);
}
