import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { SerfMember } from '../../src/serf/member.js';
import type { SerfOutput } from '../../src/serf/output.js';
import { MembersUnderTest, participant } from './members-under-test.js';

const name = fc.constantFrom('self', 'a', 'b');
const ltime = fc.nat(30);

type Step = (under: MembersUnderTest, nowMs: number) => void;

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.tuple(name, fc.constantFrom('web', 'db')).map(
    ([node, role]): Step =>
      (under, nowMs) => {
        under.members.joined(participant(node, { tags: { role } }), nowMs);
      },
  ),
  fc.tuple(name, fc.constantFrom('dead', 'left')).map(
    ([node, state]): Step =>
      (under, nowMs) => {
        under.members.departed(participant(node, { state }), nowMs);
      },
  ),
  fc.tuple(name, fc.nat(9)).map(
    ([node, port]): Step =>
      (under) => {
        under.members.updated(participant(node, { port }));
      },
  ),
  fc.tuple(name, ltime).map(
    ([node, time]): Step =>
      (under, nowMs) => {
        under.members.applyJoin({ node, ltime: time }, nowMs);
      },
  ),
  fc.tuple(name, ltime, fc.boolean()).map(
    ([node, time, prune]): Step =>
      (under, nowMs) => {
        under.members.applyLeave({ node, ltime: time, prune }, nowMs);
      },
  ),
  fc.constant<Step>((under, nowMs) => under.members.reap(nowMs)),
);

const steps = fc.array(fc.tuple(step, fc.nat(150_000)), { maxLength: 60 });

/** Runs the steps one by one and checks the outputs of each. */
function walk(
  path: readonly (readonly [Step, number])[],
  check: (under: MembersUnderTest, outputs: readonly SerfOutput[]) => void,
): void {
  const under = new MembersUnderTest();
  let nowMs = 0;
  for (const [each, waitMs] of path) {
    nowMs += waitMs;
    each(under, nowMs);
    check(under, under.take());
  }
}

test("after every step, the change notices add up to the node's member list", async () => {
  await fc.assert(
    fc.property(steps, (path) => {
      const followed = new Map<string, SerfMember>();
      walk(path, (under, outputs) => {
        for (const output of outputs) {
          if (output.type === 'memberChanged') followed.set(output.member.name, output.member);
          if (output.type === 'memberForgotten') followed.delete(output.name);
        }
        expect([...followed.values()]).toEqual(under.members.all());
      });
    }),
  );
});

test('after every step, a member is only in the list for its status', async () => {
  await fc.assert(
    fc.property(steps, (path) => {
      walk(path, ({ members }) => {
        const having = (status: string) => members.all().filter((each) => each.status === status);
        expect(new Set(members.failed())).toEqual(new Set(having('failed')));
        expect(new Set(members.left())).toEqual(new Set(having('left')));
      });
    }),
  );
});

test('the status time of a member never decreases', async () => {
  await fc.assert(
    fc.property(steps, (path) => {
      let before = new Map<string, number>();
      walk(path, ({ members }, outputs) => {
        const forgotten = outputs
          .filter((output) => output.type === 'memberForgotten')
          .map((output) => output.name);
        const times = members.statusLTimes();
        for (const [node, time] of times) {
          if (!forgotten.includes(node)) expect(time).toBeGreaterThanOrEqual(before.get(node) ?? 0);
        }
        before = times;
      });
    }),
  );
});

test('each event has a matching status, and only known members fail, leave or are reaped', async () => {
  const fitting: Record<string, readonly string[]> = {
    'member-join': ['alive', 'leaving'],
    'member-leave': ['left'],
    'member-failed': ['failed'],
    'member-update': ['alive', 'leaving', 'left', 'failed'],
    'member-reap': ['leaving', 'left', 'failed'],
  };
  await fc.assert(
    fc.property(steps, (path) => {
      const known = new Set<string>();
      walk(path, (_, outputs) => {
        for (const output of outputs) {
          if (output.type !== 'event' || !('members' in output.event)) continue;
          const { type, members } = output.event;
          expect(members).toHaveLength(1);
          for (const member of members) {
            expect(fitting[type]).toContain(member.status);
            if (type === 'member-join') known.add(member.name);
            else expect(known).toContain(member.name);
            if (type === 'member-reap') known.delete(member.name);
          }
        }
      });
    }),
  );
});
