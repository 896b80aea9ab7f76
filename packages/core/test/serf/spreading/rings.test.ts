import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { positionsOf, Rings, ringCount } from '../../../src/serf/spreading/rings.js';
import type { Member } from '../../../src/swim/member.js';

/** Metadata with no tags. The last byte is the marker. */
const forwards = Uint8Array.of(0xff, 0x80, 1);

function memberOf(name: string, isForwarder = true): Member {
  return { name, meta: isForwarder ? forwards : forwards.subarray(0, 2) } as Member;
}

function ringsOf(self: string, members: readonly Member[]): Rings {
  const rings = new Rings(self);
  rings.rebuild(members);
  return rings;
}

const names = (members: readonly Member[]) => members.map(({ name }) => name);

test('the positions of a name never change', () => {
  expect(positionsOf('web-1')).toEqual([3659608344, 3310957507, 2104679965, 768751496, 1055727173]);
  expect(positionsOf('ü')).toEqual([2821039281, 2307827503, 2336191251, 535146783, 2842955860]);
});

test('more transmissions allow more rings, up to five', () => {
  expect([2, 4, 8, 12, 16, 40].map(ringCount)).toEqual([1, 2, 3, 4, 5, 5]);
});

test('on one ring each member is the target of exactly one forwarder, its feeder', async () => {
  const cluster = fc.uniqueArray(fc.record({ name: fc.string(), isForwarder: fc.boolean() }), {
    selector: ({ name }) => name,
    minLength: 2,
    // With more members, the next forwarder could lie beyond the limit of nine targets per ring.
    maxLength: 10,
  });
  await fc.assert(
    fc.property(cluster, (members) => {
      const all = members.map(({ name, isForwarder }) => memberOf(name, isForwarder));
      const sendersOf = new Map(members.map(({ name }) => [name, [] as string[]]));
      for (const { name, isForwarder } of members) {
        if (!isForwarder) continue;
        const { targets, feeders } = ringsOf(name, all).neighbors(1, 100);
        for (const target of names(targets)) sendersOf.get(target)?.push(name);
        for (const feeder of names(feeders)) {
          expect(names(ringsOf(feeder, all).neighbors(1, 100).targets)).toContain(name);
        }
      }
      const forwarders = members.filter(({ isForwarder }) => isForwarder).length;
      for (const [name, senders] of sendersOf) {
        const isOnlyForwarder =
          forwarders === 1 && members.some((each) => each.isForwarder && each.name === name);
        expect(senders).toHaveLength(forwarders === 0 || isOnlyForwarder ? 0 : 1);
      }
    }),
  );
});

test('members that do not forward are reached, but forwarders come first', () => {
  const members = ['a', 'b', 'c', 'd'].map((name) => memberOf(name, name === 'd'));

  const { targets, feeders } = ringsOf('self', members).neighbors(5, 3);

  expect(targets[0]?.name).toBe('d');
  expect(targets).toHaveLength(3);
  expect(names(feeders)).toEqual(['d']);
});

test('without a forwarder, the nine nearest members on a ring are reached', () => {
  const members = Array.from({ length: 200 }, (_, index) => memberOf(`m${index}`, false));
  const [origin = 0] = positionsOf('self');
  const distance = ({ name }: Member) => ((positionsOf(name)[0] ?? 0) - origin) >>> 0;

  const { targets, feeders } = ringsOf('self', members).neighbors(1, 100);

  const sorted = members.toSorted((one, other) => distance(one) - distance(other));
  expect(names(targets)).toEqual(names(sorted.slice(0, 9)));
  expect(feeders).toEqual([]);
});

test('the neighbors change when a member joins or departs', () => {
  const members = Array.from({ length: 40 }, (_, index) => memberOf(`m${index}`));
  const [last = memberOf('none'), ...others] = members;
  const rings = ringsOf('self', others);

  rings.add(last);
  expect(rings.neighbors(5, 9)).toEqual(ringsOf('self', members).neighbors(5, 9));

  const { targets } = rings.neighbors(5, 9);
  const strangers = members.filter((member) => !targets.includes(member));
  rings.remove(memberOf('unknown'));
  expect(rings.isOutdated).toBe(false);
  rings.remove(targets[0] ?? last);
  expect(rings.isOutdated).toBe(true);
  rings.rebuild(strangers);
  expect(rings.isOutdated).toBe(false);
  expect(rings.neighbors(5, 9)).toEqual(ringsOf('self', strangers).neighbors(5, 9));
});
