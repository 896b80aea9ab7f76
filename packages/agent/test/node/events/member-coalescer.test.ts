import type { MemberEventType, Tags } from '@tserf/core';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { MemberCoalescer } from '../../../src/node/events/member-coalescer.js';
import { testMember } from '../../../src/testing/index.js';

const periods = { quietMs: 1_000, periodMs: 3_000 };

const member = (name: string, tags: Tags = {}) => testMember({ name, tags });

/** Adds changes, written as `join:a`, and returns the events of the next flush in the same form. */
function flush(coalescer: MemberCoalescer, ...changes: string[]): string[] {
  for (const change of changes) {
    const [kind = '', name = ''] = change.split(':');
    coalescer.add({ type: `member-${kind}` as MemberEventType, members: [member(name)] }, 0);
  }
  return coalescer
    .flush()
    .map(({ type, members }) => `${type.slice(7)}:${members.map(({ name }) => name).join(',')}`);
}

describe('a flush is due', () => {
  test('one second after the last event', () => {
    const coalescer = new MemberCoalescer(periods);
    expect(coalescer.dueMs).toBe(Infinity);

    coalescer.add({ type: 'member-join', members: [member('a')] }, 100);
    expect(coalescer.dueMs).toBe(1_100);

    coalescer.add({ type: 'member-join', members: [member('b')] }, 900);
    expect(coalescer.dueMs).toBe(1_900);

    coalescer.flush();
    expect(coalescer.dueMs).toBe(Infinity);
  });

  test('at most three seconds after the first event', () => {
    const coalescer = new MemberCoalescer(periods);

    for (let ms = 0; ms < 3_000; ms += 500) {
      coalescer.add({ type: 'member-join', members: [member(`m${ms}`)] }, ms);
      expect(coalescer.dueMs).toBeLessThanOrEqual(3_000);
    }
  });
});

describe('a flush returns', () => {
  test('one event for each type, with all its members', () => {
    const coalescer = new MemberCoalescer(periods);

    expect(flush(coalescer, 'join:a', 'failed:b', 'join:c')).toEqual(['join:a,c', 'failed:b']);
  });

  test('nothing for a member that failed and came back', () => {
    const coalescer = new MemberCoalescer(periods);
    flush(coalescer, 'join:a');

    expect(flush(coalescer, 'failed:a', 'join:a')).toEqual([]);
  });

  test('the last of several changes of a member', () => {
    const coalescer = new MemberCoalescer(periods);

    expect(flush(coalescer, 'join:a', 'failed:a')).toEqual(['failed:a']);
    expect(flush(coalescer, 'join:a')).toEqual(['join:a']);
  });

  test('each update once, unlike Serf', () => {
    const coalescer = new MemberCoalescer(periods);
    flush(coalescer, 'join:a', 'join:b');

    expect(flush(coalescer, 'update:a')).toEqual(['update:a']);
    expect(flush(coalescer, 'update:a')).toEqual(['update:a']);
    expect(flush(coalescer, 'failed:b')).toEqual(['failed:b']);
  });

  test('a join with the newest tags for a join and an update, unlike Serf', () => {
    const coalescer = new MemberCoalescer(periods);
    coalescer.add({ type: 'member-join', members: [member('a', { v: '1' })] }, 0);
    coalescer.add({ type: 'member-update', members: [member('a', { v: '2' })] }, 10);

    expect(coalescer.flush()).toEqual([
      { type: 'member-join', members: [member('a', { v: '2' })] },
    ]);
  });

  test.each([
    ['comes back with other tags', ['join']],
    ['comes back and changes its tags', ['join', 'update']],
  ] as const)('an update for a member that fails and %s', (_, kinds) => {
    const coalescer = new MemberCoalescer(periods);
    flush(coalescer, 'join:a');
    const changed = member('a', { v: '2' });

    coalescer.add({ type: 'member-failed', members: [member('a')] }, 0);
    for (const kind of kinds) {
      coalescer.add({ type: `member-${kind}`, members: [changed] }, 0);
    }

    expect(coalescer.flush()).toEqual([{ type: 'member-update', members: [changed] }]);
  });

  test.each(['join', 'update'])('an update for a member that moves after its %s', (latest) => {
    const coalescer = new MemberCoalescer(periods);
    flush(coalescer, `${latest}:a`);
    const moved = { ...member('a'), port: 7947, endpoint: { host: '127.0.0.1', port: 7947 } };

    coalescer.add({ type: 'member-leave', members: [member('a')] }, 0);
    coalescer.add({ type: 'member-join', members: [moved] }, 0);

    expect(coalescer.flush()).toEqual([{ type: 'member-update', members: [moved] }]);
  });

  test('every reap, because a reaped member is forgotten', () => {
    const coalescer = new MemberCoalescer(periods);
    flush(coalescer, 'reap:a');

    expect(flush(coalescer, 'reap:a')).toEqual(['reap:a']);
  });

  test('each member at most once', async () => {
    const kinds = fc.constantFrom('join', 'leave', 'failed', 'update', 'reap');
    const changes = fc.array(
      fc.tuple(kinds, fc.constantFrom('a', 'b', 'c')).map((pair) => pair.join(':')),
    );
    await fc.assert(
      fc.property(fc.array(changes), (rounds) => {
        const coalescer = new MemberCoalescer(periods);
        for (const round of rounds) {
          const names = flush(coalescer, ...round).flatMap(
            (text) => text.split(':')[1]?.split(',') ?? [],
          );
          expect(new Set(names).size).toBe(names.length);
        }
      }),
    );
  });
});

test.each<[Tags, Tags, number]>([
  [{}, { drain: 'shop' }, 100],
  [{ drain: 'shop' }, {}, 100],
  [{ down: 'blog,shop' }, { down: 'blog' }, 100],
  [{ drain: 'shop' }, { drain: 'shop', down: 'shop' }, 1_000],
])('an update from %j to %j is due after %i ms', (before, after, dueMs) => {
  const coalescer = new MemberCoalescer(periods);
  coalescer.add({ type: 'member-join', members: [member('a', before)] }, 0);
  coalescer.flush();

  coalescer.add({ type: 'member-update', members: [member('a', after)] }, 0);
  expect(coalescer.dueMs).toBe(dueMs);
  coalescer.flush();
  expect(coalescer.dueMs).toBe(Infinity);
});
