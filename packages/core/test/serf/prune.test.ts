import { describe, expect, test } from 'vitest';
import { MembersUnderTest, participant } from './members-under-test.js';

describe('a prune', () => {
  const prune = { node: 'x', ltime: 14, prune: true };

  test('removes a left member immediately', () => {
    const under = MembersUnderTest.with('left');

    expect(under.members.applyLeave(prune, 1_000)).toBe(true);

    expect(under.takeNotices()).toEqual(['x is forgotten', 'member-reap x']);
  });

  test('removes a failed member immediately, after its leave', () => {
    const under = MembersUnderTest.with('failed');

    expect(under.members.applyLeave(prune, 1_000)).toBe(true);

    expect(under.takeNotices()).toEqual([
      'x is left',
      'member-leave x',
      'x is forgotten',
      'member-reap x',
    ]);
    expect([under.members.size, under.members.failedCount, under.members.leftCount]).toEqual([
      0, 0, 0,
    ]);
  });

  test.each(['alive', 'leaving'] as const)(
    'removes a member that is %s once it departs',
    (from) => {
      const under = MembersUnderTest.with(from);
      under.members.applyLeave(prune, 1_000);
      under.take();

      under.members.departed(participant('x', { state: 'dead' }), 2_000);

      expect(under.takeNotices()).toEqual([
        'x is left',
        'member-leave x',
        'x is forgotten',
        'member-reap x',
      ]);
    },
  );

  test('keeps a member that refutes it, and removes it when it departs later (weakness 4)', () => {
    const under = MembersUnderTest.with('alive');
    under.members.applyLeave(prune, 1_000);
    under.members.applyJoin({ node: 'x', ltime: 15 }, 2_000);
    expect(under.status).toBe('alive');
    under.take();

    under.members.departed(participant('x', { state: 'dead' }), 150_000);

    expect(under.takeNotices()).toContain('member-reap x');
    expect(under.members.failedCount).toBe(0);
  });

  test('expires after the tombstone timeout', () => {
    const under = MembersUnderTest.with('alive');
    under.members.applyLeave(prune, 1_000);
    under.members.applyJoin({ node: 'x', ltime: 15 }, 2_000);

    under.members.departed(participant('x', { state: 'dead' }), 201_000);

    expect(under.status).toBe('failed');
  });

  test('does not affect a later member of the same name', () => {
    const under = MembersUnderTest.with('alive');
    under.members.applyLeave(prune, 1_000);
    under.members.departed(participant('x', { state: 'left' }), 1_500);

    under.members.joined(participant('x'), 2_000);
    under.members.departed(participant('x', { state: 'dead' }), 3_000);

    expect(under.status).toBe('failed');
  });

  test('never removes this node itself', () => {
    const under = new MembersUnderTest();
    under.members.joined(participant('self'), 0);
    under.members.applyLeave({ node: 'self', ltime: 1, prune: true }, 0);

    under.members.departed(participant('self', { state: 'left' }), 1_000);

    expect(under.members.get('self')?.status).toBe('left');
  });
});
