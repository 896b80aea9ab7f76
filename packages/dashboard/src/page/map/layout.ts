import { naturalOrder } from '../format/words.js';
import { distancesFrom, type Member } from '../model/members.js';
import { tagOf } from '../model/tags.js';
import { logScale } from './scale.js';

/** A node on the map. `x` and `y` are pixels from the center. */
export interface Spot {
  readonly member: Member;
  /** The round-trip time from the center. Absent for the center itself. */
  readonly ms?: number;
  readonly x: number;
  readonly y: number;
}

export interface Layout {
  readonly radius: number;
  readonly spots: readonly Spot[];
  readonly rings: readonly { readonly ms: number; readonly radius: number }[];
  /** Angles are in radians, clockwise from the top. */
  readonly sectors: readonly {
    readonly name: string;
    readonly start: number;
    readonly middle: number;
  }[];
}

export const polar = (radius: number, angle: number) => ({
  x: radius * Math.sin(angle),
  y: -radius * Math.cos(angle),
});

const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0);

/**
 * Positions each node by its round-trip time from the center, with one sector per value of `tag`.
 */
export function layOut(
  center: Member,
  members: readonly Member[],
  tag: string | undefined,
  radius: number,
): Layout {
  const others = distancesFrom(center, members);
  const scale = logScale(others.map(({ ms }) => ms));
  const radiusOf = (ms: number) => radius * (0.2 + 0.8 * scale.place(ms));
  const groups = [...Map.groupBy(others, ({ member }) => tagOf(member, tag) ?? '')]
    .sort(([a], [b]) => naturalOrder(a, b))
    // Give sectors with low-latency nodes a wider angle, because the inner rings have a smaller
    // circumference.
    .map(([name, group]) => ({
      name,
      group,
      weight: group.length ** 2 / sum(group.map(({ ms }) => radiusOf(ms))),
    }));
  const gap = Math.min(0.4, 1.5 / groups.length);
  const anglePerWeight =
    (2 * Math.PI - gap * groups.length) / sum(groups.map(({ weight }) => weight));

  const spots: Spot[] = [{ member: center, x: 0, y: 0 }];
  const sectors = [];
  let start = 0;
  for (const { name, group, weight } of groups) {
    const width = weight * anglePerWeight;
    for (const [index, { member, ms }] of group.entries()) {
      const { x, y } = polar(
        radiusOf(ms),
        start + gap / 2 + (width * (index + 0.5)) / group.length,
      );
      spots.push({ member, ms, x, y });
    }
    sectors.push({ name, start, middle: start + (gap + width) / 2 });
    start += gap + width;
  }
  const rings = others.length > 0 ? scale.ticks.map((ms) => ({ ms, radius: radiusOf(ms) })) : [];
  return { radius, spots, sectors, rings };
}
