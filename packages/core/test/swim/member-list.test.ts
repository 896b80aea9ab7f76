import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Member, MemberState } from '../../src/swim/member.js';
import { MemberList } from '../../src/swim/member-list.js';
import { address, endpoint, noBytes, seeded, versions } from './engine-under-test.js';

function memberOf(name: string, last: number, state: MemberState = 'alive'): Member {
  return {
    name,
    address: address(last),
    port: 7946,
    endpoint: endpoint(last),
    meta: noBytes,
    incarnation: 1,
    state,
    stateChangeMs: 0,
    versions,
  };
}

const never = () => false;
const namesAt = (list: MemberList, last: number) => list.at(endpoint(last)).map(({ name }) => name);

describe('the list', () => {
  test('finds a member by name and by endpoint', () => {
    const list = new MemberList(seeded(1));
    const member = memberOf('a', 2);
    list.add(member);

    expect(list.get('a')).toBe(member);
    expect(namesAt(list, 2)).toEqual(['a']);
    expect(namesAt(list, 3)).toEqual([]);
  });

  test('returns all members at an endpoint', () => {
    const list = new MemberList(seeded(1));
    list.add(memberOf('a', 2));
    list.add(memberOf('b', 2));

    expect(namesAt(list, 2)).toEqual(['a', 'b']);
  });

  test('tracks a member that moves to a new address', () => {
    const list = new MemberList(seeded(1));
    const member = memberOf('a', 2);
    list.add(member);
    list.update(member, memberOf('a', 3));

    expect([namesAt(list, 2), namesAt(list, 3)]).toEqual([[], ['a']]);
  });

  test('inserts a new member at a random position', () => {
    const places = new Set<number>();
    for (let seed = 0; seed < 100; seed += 1) {
      const list = new MemberList(seeded(seed));
      for (const name of 'abcde') list.add(memberOf(name, 2));
      places.add(list.all.findIndex(({ name }) => name === 'e'));
    }

    expect([...places].sort()).toEqual([0, 1, 2, 3, 4]);
  });

  test('removes expired members on reset, including from the indexes', () => {
    const list = new MemberList(seeded(1));
    list.add(memberOf('a', 2));
    list.add(memberOf('b', 3, 'dead'));

    list.reset(({ state }) => state === 'dead', never);

    expect(list.length).toBe(1);
    expect(list.get('b')).toBeUndefined();
    expect(namesAt(list, 3)).toEqual([]);
  });
});

test('lists that share members change independently', () => {
  const first = new MemberList(seeded(1));
  const second = new MemberList(seeded(2));
  const a = memberOf('a', 2);
  const b = memberOf('b', 3, 'dead');
  first.add(a);
  first.add(b);
  second.adopt(first);

  first.update(a, memberOf('a', 4, 'suspect'));
  second.reset(({ state }) => state === 'dead', never);
  second.add(memberOf('c', 5));

  const namesOf = (list: MemberList) => list.all.map(({ name }) => name).sort();
  expect([namesOf(first), namesOf(second)]).toEqual([
    ['a', 'b'],
    ['a', 'c'],
  ]);
  expect([first.get('a')?.state, second.get('a')]).toEqual(['suspect', a]);
  expect([namesAt(first, 2), namesAt(second, 2), namesAt(second, 3)]).toEqual([[], ['a'], []]);
  expect([first.presentCount, second.presentCount]).toEqual([1, 2]);
});

test('the counts and indexes match the members after any sequence of operations', async () => {
  const states: MemberState[] = ['alive', 'suspect', 'dead', 'left'];
  const step = fc.record({
    name: fc.constantFrom(...'abcdef'),
    last: fc.integer({ min: 2, max: 4 }),
    state: fc.constantFrom(...states),
    reset: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(step), fc.integer(), (steps, seed) => {
      const list = new MemberList(seeded(seed));
      for (const { name, last, state, reset } of steps) {
        const before = list.get(name);
        if (before === undefined) list.add(memberOf(name, last, state));
        else list.update(before, memberOf(name, last, state));
        if (reset) list.reset((member) => member.state === 'left', never);
      }

      const present = list.all.filter(({ state }) => state === 'alive' || state === 'suspect');
      expect(list.presentCount).toBe(present.length);
      for (const member of list.all) {
        expect(list.get(member.name)).toBe(member);
        expect(list.at(member.endpoint).filter((each) => each === member)).toHaveLength(1);
      }
      const indexed = [2, 3, 4].reduce((sum, last) => sum + namesAt(list, last).length, 0);
      expect(indexed).toBe(list.length);
    }),
  );
});
