import { describe, expect, test } from 'vitest';
import type { MemberStatus } from '../../src/serf/member.js';
import { MembersUnderTest, participant } from './members-under-test.js';

type Status = MemberStatus | 'unknown';
type Cell = readonly [from: Status, to: Status, notices: readonly string[]];

const nothing: readonly string[] = [];

/**
 * Each row is from the table in protocol/serf §7.2, and gives the old status, the new status and
 * the events.
 */
describe('when a member joins the membership layer', () => {
  const row: Cell[] = [
    ['unknown', 'alive', ['x is alive', 'member-join x']],
    ['alive', 'alive', ['member-join x']],
    ['leaving', 'alive', ['x is alive', 'member-join x']],
    ['left', 'alive', ['x is alive', 'member-join x']],
    ['failed', 'alive', ['x is alive', 'member-join x']],
  ];
  test.each(row)('%s becomes %s', (from, to, notices) => {
    const under = MembersUnderTest.with(from);

    under.members.joined(participant('x'), 1_000);

    expect(under.status).toBe(to);
    expect(under.takeNotices()).toEqual(notices);
    expect(under.members.statusLTime('x')).toBe(from === 'unknown' ? 0 : 12);
    expect([under.members.failedCount, under.members.leftCount]).toEqual([0, 0]);
    expect(under.members.flaps).toBe(from === 'failed' ? 1 : 0);
  });
});

describe('when a member dies in the membership layer', () => {
  const row: Cell[] = [
    ['unknown', 'unknown', nothing],
    ['alive', 'failed', ['x is failed', 'member-failed x']],
    ['leaving', 'left', ['x is left', 'member-leave x']],
    ['left', 'left', nothing],
    ['failed', 'failed', nothing],
  ];
  test.each(row)('%s becomes %s', (from, to, notices) => {
    const under = MembersUnderTest.with(from);

    under.members.departed(participant('x', { state: 'dead' }), 1_000);

    expect(under.status).toBe(to);
    expect(under.takeNotices()).toEqual(notices);
    expect(under.members.failedCount).toBe(to === 'failed' ? 1 : 0);
    expect(under.members.leftCount).toBe(to === 'left' ? 1 : 0);
  });
});

describe('when a member leaves the membership layer', () => {
  const row: Cell[] = [
    ['unknown', 'unknown', nothing],
    ['alive', 'left', ['x is left', 'member-leave x']],
    ['leaving', 'left', ['x is left', 'member-leave x']],
    ['left', 'left', nothing],
    ['failed', 'failed', nothing],
  ];
  test.each(row)('%s becomes %s, without a failure event (weakness 3)', (from, to, notices) => {
    const under = MembersUnderTest.with(from);

    under.members.departed(participant('x', { state: 'left' }), 1_000);

    expect(under.status).toBe(to);
    expect(under.takeNotices()).toEqual(notices);
  });
});

describe('when the metadata of a member changes', () => {
  const row: Cell[] = [
    ['unknown', 'unknown', nothing],
    ['alive', 'alive', ['x is alive', 'member-update x']],
    ['leaving', 'leaving', ['x is leaving', 'member-update x']],
    ['left', 'left', ['x is left', 'member-update x']],
    ['failed', 'failed', ['x is failed', 'member-update x']],
  ];
  test.each(row)('%s stays %s', (from, to, notices) => {
    const under = MembersUnderTest.with(from);

    under.members.updated(participant('x', { tags: { role: 'web' }, port: 8_000 }));

    expect(under.status).toBe(to);
    expect(under.takeNotices()).toEqual(notices);
    if (from === 'unknown') return;
    expect(under.members.get('x')).toMatchObject({ tags: { role: 'web' }, port: 8_000 });
  });
});

describe('a newer leave intent', () => {
  const row: Cell[] = [
    ['unknown', 'unknown', nothing],
    ['alive', 'leaving', ['x is leaving']],
    ['leaving', 'leaving', nothing],
    ['left', 'left', nothing],
    ['failed', 'left', ['x is left', 'member-leave x']],
  ];
  test.each(row)('is rebroadcast and changes %s to %s', (from, to, notices) => {
    const under = MembersUnderTest.with(from);

    const isNews = under.members.applyLeave({ node: 'x', ltime: 14, prune: false }, 1_000);

    expect(isNews).toBe(true);
    expect(under.status).toBe(to);
    expect(under.takeNotices()).toEqual(notices);
    expect(under.members.statusLTime('x')).toBe(from === 'unknown' ? undefined : 14);
  });
});

describe('a newer join intent', () => {
  const row: Cell[] = [
    ['unknown', 'unknown', nothing],
    ['alive', 'alive', nothing],
    ['leaving', 'alive', ['x is alive']],
    ['left', 'left', nothing],
    ['failed', 'failed', nothing],
  ];
  test.each(row)('is rebroadcast and changes %s to %s', (from, to, notices) => {
    const under = MembersUnderTest.with(from);

    const isNews = under.members.applyJoin({ node: 'x', ltime: 14 }, 1_000);

    expect(isNews).toBe(true);
    expect(under.status).toBe(to);
    expect(under.takeNotices()).toEqual(notices);
    expect(under.members.statusLTime('x')).toBe(from === 'unknown' ? undefined : 14);
  });
});

describe.each(['alive', 'leaving', 'left', 'failed'] as const)(
  'an intent that is not newer',
  (from) => {
    test.each([10, 12])(`changes nothing for a member that is ${from}, at time %d`, (ltime) => {
      const under = MembersUnderTest.with(from);

      expect(under.members.applyLeave({ node: 'x', ltime, prune: true }, 1_000)).toBe(false);
      expect(under.members.applyJoin({ node: 'x', ltime }, 1_000)).toBe(false);

      expect(under.status).toBe(from);
      expect(under.take()).toEqual([]);
      expect(under.members.statusLTime('x')).toBe(12);
    });
  },
);

describe('reaping', () => {
  const row: (readonly [from: Status, timeoutMs: number])[] = [
    ['failed', 100_000],
    ['left', 200_000],
  ];
  test.each(row)('removes a %s member after more than %d ms', (from, timeoutMs) => {
    const under = MembersUnderTest.with(from);

    under.members.reap(timeoutMs);
    expect(under.take()).toEqual([]);
    under.members.reap(timeoutMs + 1);

    expect(under.takeNotices()).toEqual(['x is forgotten', 'member-reap x']);
    expect(under.members.size).toBe(0);
  });

  test.each(['alive', 'leaving'] as const)('does not affect a member that is %s', (from) => {
    const under = MembersUnderTest.with(from);

    under.members.reap(10 ** 9);

    expect(under.status).toBe(from);
  });

  test('removes only the failed members whose timeout has expired', () => {
    const under = new MembersUnderTest({ reconnectTimeoutMs: 6_000 });
    for (const [name, atMs] of [
      ['a', 10_000],
      ['b', 5_000],
      ['c', 0],
    ] as const) {
      under.members.joined(participant(name), atMs);
      under.members.departed(participant(name, { state: 'dead' }), atMs);
    }

    under.members.reap(10_000);

    expect(under.members.failed().map((member) => member.name)).toEqual(['a', 'b']);
  });

  test("measures a force-left member's timeout from when it failed", () => {
    const under = MembersUnderTest.with('failed');
    under.members.applyLeave({ node: 'x', ltime: 14, prune: false }, 150_000);

    under.members.reap(200_000);
    expect(under.status).toBe('left');
    under.members.reap(200_001);

    expect(under.status).toBe('unknown');
  });

  test('never removes this node itself', () => {
    const under = new MembersUnderTest();
    under.members.joined(participant('self'), 0);
    under.members.departed(participant('self', { state: 'left' }), 0);

    under.members.reap(10 ** 9);

    expect(under.members.get('self')?.status).toBe('left');
  });
});

describe('a full list', () => {
  function fullOf(...names: readonly string[]) {
    const under = new MembersUnderTest({ memberLimit: names.length });
    for (const name of names) under.members.joined(participant(name), 0);
    under.take();
    return under;
  }

  test('makes room for a new member by evicting the oldest left member before any failed one', () => {
    const under = fullOf('self', 'failed', 'first', 'second');
    under.members.departed(participant('failed', { state: 'dead' }), 1);
    under.members.departed(participant('first', { state: 'left' }), 2);
    under.members.departed(participant('second', { state: 'left' }), 3);
    under.take();

    under.members.joined(participant('new'), 4);
    under.members.joined(participant('newer'), 5);
    under.members.joined(participant('newest'), 6);

    expect(under.takeNotices()).toEqual([
      'first is forgotten',
      'member-reap first',
      'new is alive',
      'member-join new',
      'second is forgotten',
      'member-reap second',
      'newer is alive',
      'member-join newer',
      'failed is forgotten',
      'member-reap failed',
      'newest is alive',
      'member-join newest',
    ]);
    expect(under.members.size).toBe(4);
  });

  test('never evicts a live member, and evicts no one for a returning member', () => {
    const under = fullOf('self', 'x', 'y');

    under.members.departed(participant('x', { state: 'dead' }), 1);
    under.members.joined(participant('x'), 2);
    under.members.joined(participant('z'), 3);

    expect(under.members.all().map(({ name }) => name)).toEqual(['self', 'x', 'y', 'z']);
  });
});

describe('intents that arrive before their member', () => {
  test('are rebroadcast once', () => {
    const { members } = new MembersUnderTest();

    expect(members.applyLeave({ node: 'x', ltime: 10, prune: false }, 0)).toBe(true);
    expect(members.applyLeave({ node: 'x', ltime: 10, prune: false }, 0)).toBe(false);
  });

  test('determine its initial status: a leave after a join makes it leaving', () => {
    const under = new MembersUnderTest();
    under.members.applyJoin({ node: 'x', ltime: 5 }, 0);
    under.members.applyLeave({ node: 'x', ltime: 6, prune: false }, 0);

    under.members.joined(participant('x'), 0);

    expect(under.takeNotices()).toEqual(['x is leaving', 'member-join x']);
    expect(under.members.statusLTime('x')).toBe(6);
  });

  test('determine its initial status: a join after a leave makes it alive', () => {
    const under = new MembersUnderTest();
    under.members.applyLeave({ node: 'x', ltime: 5, prune: false }, 0);
    under.members.applyJoin({ node: 'x', ltime: 6 }, 0);

    under.members.joined(participant('x'), 0);

    expect(under.status).toBe('alive');
    expect(under.members.statusLTime('x')).toBe(6);
  });

  test('are forgotten after their timeout', () => {
    const under = new MembersUnderTest();
    under.members.applyLeave({ node: 'x', ltime: 5, prune: false }, 0);

    under.members.reap(300_001);
    under.members.joined(participant('x'), 300_001);

    expect(under.status).toBe('alive');
    expect(under.members.statusLTime('x')).toBe(0);
  });

  test.each(['', 'bell\u0007', 'x'.repeat(513)])('are dropped for the invalid name %j', (node) => {
    const { members } = new MembersUnderTest();

    expect(members.applyLeave({ node, ltime: 1, prune: false }, 0)).toBe(false);
    expect(members.applyJoin({ node, ltime: 1 }, 0)).toBe(false);
  });

  test('are limited in number, and the excess is counted', () => {
    const { members } = new MembersUnderTest({ recentIntentLimit: 2 });
    for (const node of ['a', 'b', 'c', 'd']) members.applyJoin({ node, ltime: 1 }, 0);

    expect(members.intentsRefused).toBe(2);
  });
});

test('a graceful leave causes one event, when the member is gone', () => {
  const under = MembersUnderTest.with('alive');

  under.members.applyLeave({ node: 'x', ltime: 14, prune: false }, 0);
  expect(under.takeNotices()).toEqual(['x is leaving']);
  under.members.departed(participant('x', { state: 'left' }), 0);

  expect(under.takeNotices()).toEqual(['x is left', 'member-leave x']);
});

test('a death before the leave intent causes a failure event and then a leave event', () => {
  const under = MembersUnderTest.with('alive');

  under.members.departed(participant('x', { state: 'dead' }), 0);
  expect(under.takeNotices()).toEqual(['x is failed', 'member-failed x']);
  under.members.applyLeave({ node: 'x', ltime: 14, prune: false }, 0);

  expect(under.takeNotices()).toEqual(['x is left', 'member-leave x']);
});

test('a failed member that comes back after the flap timeout is not counted as a flap', () => {
  const under = MembersUnderTest.with('failed');

  under.members.joined(participant('x'), 60_000);

  expect(under.members.flaps).toBe(0);
});

test('every event is reported for the log, with the address of the member', () => {
  const under = new MembersUnderTest();

  under.members.joined(participant('x'), 0);

  expect(under.take().filter((output) => output.type === 'report')).toEqual([
    { type: 'report', code: 'memberEvent', event: 'member-join', node: 'x', host: '10.0.0.1' },
  ]);
});

test('an update with no visible difference emits an event, but no change notice', () => {
  const under = MembersUnderTest.with('alive');

  under.members.updated(participant('x'));

  expect(under.takeNotices()).toEqual(['member-update x']);
});

test('this node does not count as another member', () => {
  const under = MembersUnderTest.with('leaving');
  under.members.joined(participant('self'), 0);

  expect(under.members.hasOther('alive')).toBe(false);
  expect(under.members.hasOther('alive', 'leaving')).toBe(true);
});
