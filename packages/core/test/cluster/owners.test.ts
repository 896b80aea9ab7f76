import { describe, expect, test, vi } from 'vitest';
import { Owners } from '../../src/cluster/owners.js';
import { Ownership } from '../../src/cluster/ownership.js';
import type { SerfMember } from '../../src/serf/member.js';

const member = (name: string, changes: Partial<SerfMember> = {}) =>
  ({ name, status: 'alive', tags: { role: 'cache' }, ...changes }) as SerfMember;
const ownersAmong = (names: readonly string[]) => new Owners(names.map((name) => ({ name })));
const namesOf = (members: readonly { name: string }[]) => members.map(({ name }) => name);

const names = Array.from({ length: 10 }, (_, index) => `cache-${index}`);
const keys = Array.from({ length: 10_000 }, (_, index) => `user:${index}`);

describe('rendezvous hashing', () => {
  test('gives the same result in every version, and for any order of the members', () => {
    const ranked = ownersAmong(names).ownersOf('user:42', 4);

    expect(namesOf(ranked).join()).toMatchInlineSnapshot(`"cache-7,cache-2,cache-5,cache-4"`);
    expect(ownersAmong([...names].reverse()).ownersOf('user:42', 4)).toEqual(ranked);
  });

  test('distributes similar keys evenly, including those of a removed member', () => {
    const owners = ownersAmong(names);
    const counts = new Map<string, number>();
    for (const key of keys) {
      const pair = namesOf(owners.ownersOf(key, 2)).join();
      counts.set(pair, (counts.get(pair) ?? 0) + 1);
    }

    // Each of the 90 pairs of owner and successor should get about 111 keys.
    expect(counts.size).toBe(90);
    expect(Math.min(...counts.values())).toBeGreaterThan(70);
    expect(Math.max(...counts.values())).toBeLessThan(155);
  });

  test('moves only the keys of a member that is removed, each to its first replica', () => {
    const before = ownersAmong(names);
    const after = ownersAmong(names.slice(1));

    const expected = keys.map((key) => before.ownersOf(key).find(({ name }) => name !== 'cache-0'));

    expect(keys.map((key) => after.ownerOf(key))).toEqual(expected);
  });

  test('ranks unfit members last, in their usual order, and moves no other key', () => {
    const isUnfit = ({ name }: { name: string }) => name < 'cache-3';
    const owners = new Owners(
      names.map((name) => ({ name, tags: isUnfit({ name }) ? { unfit: 'blocked' } : {} })),
    );

    for (const key of keys.slice(0, 500)) {
      const usual = ownersAmong(names).ownersOf(key);
      const expected = namesOf([
        ...usual.filter((each) => !isUnfit(each)),
        ...usual.filter(isUnfit),
      ]);
      expect(namesOf(owners.ownersOf(key))).toEqual(expected);
      expect(owners.ownerOf(key)?.name).toBe(expected[0]);
    }
  });

  test('prefers a member that has recovered, or drops out at times, to one that hangs', () => {
    const members = ['hung', 'blocked', 'flapping'].map((name) => ({
      name,
      tags: { unfit: name },
    }));

    for (const key of keys.slice(0, 50))
      expect(new Owners(members).ownersOf(key)[2]?.name).toBe('hung');
  });

  test('gives a key to an unfit member if there is no other', () => {
    expect(new Owners([{ name: 'a', tags: { unfit: 'hung' } }]).ownerOf('key')?.name).toBe('a');
  });

  test('returns fewer replicas than requested if there are not enough members', () => {
    expect(ownersAmong(['a']).ownersOf('key', 3)).toEqual([{ name: 'a' }]);
    expect(ownersAmong([]).ownerOf('key')).toBeUndefined();
  });
});

describe('key owners in a cluster', () => {
  const tags = { role: 'cache' };

  function open(...first: SerfMember[]) {
    let members = first;
    const failed = vi.fn();
    const ownership = new Ownership({
      members: () => members,
      excluded: () => undefined,
      listenerFailed: failed,
    });
    const change = (...next: SerfMember[]) => {
      members = next;
      void ownership.membersChanged();
    };
    return { ownership, change, failed };
  }
  const settled = () => new Promise(setImmediate);

  test('are the current live members with the given tags', () => {
    const others = [member('b', { status: 'leaving' }), member('c', { tags: { role: 'cache2' } })];
    const { ownership, change } = open(member('a'), ...others);
    expect(namesOf(ownership.ownersOf('key', { tags }))).toEqual(['a']);
    expect(namesOf(ownership.ownersOf('key')).sort()).toEqual(['a', 'c']);

    change(...others);

    expect(ownership.ownerOf('key', { tags })).toBeUndefined();
  });

  test('are reported at first, and then once for changes that arrive together and move keys', async () => {
    const { ownership, change } = open(member('a'));
    const seen: string[] = [];
    const stop = ownership.watchOwners({ tags }, (current, previous) =>
      seen.push(`${namesOf(previous.members)} to ${namesOf(current.members)}`),
    );

    expect(seen).toEqual([]);
    await settled();
    change(member('a'), member('b'));
    change(member('a'), member('b'), member('c'));
    await settled();
    change(member('a', { tags: { ...tags, load: '1' } }), member('b'), member('c'));
    await settled();
    change(member('a'), member('b', { tags: {} }), member('c'));
    await settled();
    stop();
    change();
    await settled();

    expect(seen).toEqual([' to a', 'a to a,b,c', 'a,b,c to a,c']);
  });

  test('are reported when a member becomes unfit, and when it recovers', async () => {
    const { ownership, change } = open(member('a'), member('b'));
    const key = keys.find((each) => ownership.ownerOf(each)?.name === 'a') ?? '';
    const seen: unknown[] = [];
    ownership.watchOwners({}, (current) => seen.push(current.ownerOf(key)?.name));

    for (const unfit of [{}, { unfit: 'blocked' }, { unfit: 'flapping' }, {}]) {
      change(member('a', { tags: unfit }), member('b'));
      await settled();
    }

    expect(seen).toEqual(['a', 'b', 'a']);
  });

  test('do not exist without a quorum, toward which unfit members count', async () => {
    const { ownership, change } = open(member('a'), member('b', { tags: {} }));
    const options = { tags, quorum: 2 };
    const seen: string[] = [];
    ownership.watchOwners(options, (current) => seen.push(namesOf(current.members).join()));
    expect(ownership.ownerOf('key', options)).toBeUndefined();
    expect(ownership.ownersOf('key', options)).toEqual([]);
    await settled();

    change(member('a'), member('b', { tags: { ...tags, unfit: 'blocked' } }));
    expect(ownership.ownerOf('key', options)?.name).toBe('a');
    await settled();
    change(member('a'), member('b', { status: 'failed' }));
    await settled();

    expect(seen).toEqual(['', 'a,b', '']);
  });

  test('are still reported to the other listeners when one throws', async () => {
    const { ownership, change, failed } = open();
    const listener = vi.fn();
    ownership.watchOwners({}, () => JSON.parse('{'));
    ownership.watchOwners({}, listener);

    change(member('a'));
    await settled();

    expect(listener).toHaveBeenCalledOnce();
    expect(failed).toHaveBeenCalledExactlyOnceWith(expect.any(SyntaxError));
  });

  test('reject invalid arguments', () => {
    const { ownership } = open();

    expect(() => ownership.ownerOf('key', { tag: tags } as never)).toThrow("did you mean 'tags'");
    expect(() => ownership.ownerOf(7 as never)).toThrow('key must be a string');
    expect(() => ownership.ownersOf('key', { replicas: 0 })).toThrow('replicas must be');
    expect(() => ownership.watchOwners({ quorum: 1.5 }, () => {})).toThrow('quorum must be');
  });
});

test("watchers are told when a member's address changes", async () => {
  let members = [{ name: 'a', address: '10.0.0.1', port: 7_946, status: 'alive', tags: {} }];
  const ownership = new Ownership({
    members: () => members as never,
    excluded: () => undefined,
    listenerFailed() {},
  });
  const seen: unknown[] = [];
  ownership.watchOwners({}, (owners) => seen.push(owners.ownerOf('key')?.address));
  await ownership.membersChanged();

  members = members.map((member) => ({ ...member, address: '10.0.0.2' }));
  await ownership.membersChanged();

  expect(seen).toEqual(['10.0.0.1', '10.0.0.2']);
});
