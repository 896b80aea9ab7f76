import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { withMarker } from '../../../src/serf/marker.js';
import { WatchRing } from '../../../src/serf/watching/watch-ring.js';
import type { Member } from '../../../src/swim/member.js';
import { encodeTags } from '../../../src/wire/tags.js';
import { address, endpoint, versions } from '../../swim/engine-under-test.js';

type Kind = 'watched' | 'tserf' | 'serf';

function memberOf(index: number, kind: Kind = 'watched', host = index): Member {
  const tags = encodeTags({}, 5);
  return {
    name: `n${index}`,
    address: address(host),
    port: index,
    endpoint: endpoint(host, index),
    meta: kind === 'serf' ? tags : withMarker(tags, { crashWatch: kind === 'watched' }),
    incarnation: 1,
    state: 'alive',
    stateChangeMs: 0,
    versions,
  };
}

const namesOf = (members: readonly Member[]) => members.map(({ name }) => name);

/** Asks every member whom it watches, and returns the watchers of each member. */
function watchersIn(members: readonly Member[]): Map<string, Member[]> {
  const watchers = new Map(members.map(({ name }) => [name, [] as Member[]]));
  for (const member of members) {
    for (const { name } of new WatchRing(member.name, () => members).watched())
      watchers.get(name)?.push(member);
  }
  return watchers;
}

const kind = fc.constantFrom<Kind>('watched', 'tserf', 'serf');
const cluster = fc
  .array(fc.tuple(kind, fc.integer({ min: 1, max: 6 })), {
    minLength: 1,
    maxLength: 60,
    size: 'max',
  })
  .map((rows) => rows.map(([each, host], index) => memberOf(index, each, host)));

test('a member that asks has four tserf members as watchers, or all that there are', async () => {
  await fc.assert(
    fc.property(fc.array(kind, { maxLength: 60, size: 'max' }), (kinds) => {
      const members = kinds.map((each, index) => memberOf(index, each));
      const others = kinds.filter((each) => each !== 'serf').length - 1;

      for (const [index, watchers] of [...watchersIn(members).values()].entries()) {
        expect(watchers).toHaveLength(kinds[index] === 'watched' ? Math.min(4, others) : 0);
        expect(watchers.filter(({ port }) => kinds[port] === 'serf' || port === index)).toEqual([]);
      }
    }),
  );
});

test('watchers are at different addresses where possible', () => {
  const members = [1, 1, 1, 1, 1, 1, 2, 3].map((host, index) => memberOf(index, 'watched', host));

  const hosts = watchersIn(members)
    .get('n0')
    ?.map(({ endpoint }) => endpoint.host);

  expect(hosts?.sort()).toEqual(['10.0.0.1', '10.0.0.1', '10.0.0.2', '10.0.0.3']);
});

test('a member that is alone at its address still watches only a few others', () => {
  const members = Array.from({ length: 300 }, (_, index) => memberOf(index, 'watched', index && 1));

  expect(new WatchRing('n0', () => members).watched()).toHaveLength(8);
});

test('following the changes gives the same result as reading the whole list', async () => {
  await fc.assert(
    fc.property(cluster, fc.array(fc.nat(), { size: 'large' }), (all, changes) => {
      const live = new Set([all[0] as Member]);
      const ring = new WatchRing('n0', () => [...live]);
      for (const change of changes) {
        const member = all[change % all.length] as Member;
        if (member.name === 'n0') continue;
        if (live.delete(member)) ring.lost(member);
        else {
          live.add(member);
          ring.found(member);
        }
        expect(namesOf(ring.watched())).toEqual(
          namesOf(new WatchRing('n0', () => [...live]).watched()),
        );
      }
    }),
  );
});
