// @module-tag ci
// @module-tag needs/lan
import { expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Lan } from '../harness/lan.ts';
import { libraryProgram, type Member } from '../harness/lan-member.ts';

const patience = { withinMs: 120_000 };

/** A call that was made before the member became unfit has timed out after this long. */
const timedOutMs = 7_000;

test('calls that are routed by key stop failing soon after their owner has blocked its event loop', async () => {
  await using lan = await Lan.start(5, [...libraryProgram, '--calls']);
  await lan.form();
  const [victim, ...others] = lan.members as [Member, ...Member[]];
  const lines = (members: readonly Member[], start: string) =>
    members.flatMap((member) => member.lines).filter(({ text }) => text.startsWith(start));
  const blockedMs = performance.now();

  victim.signal('USR2');

  // The victim can't print anything until it runs again.
  await eventually(
    () => expect(lines([victim], 'serf: This node is unfit')).not.toEqual([]),
    patience,
  );
  const [update] = lines(others, 'serf: EventMemberUpdate').filter(({ atMs }) => atMs > blockedMs);
  const unfitMs = update?.atMs ?? Number.NaN;
  const isLate = ({ atMs }: { atMs: number }) => atMs > unfitMs + timedOutMs;
  expect(lines(others, 'call failed')).not.toEqual([]);
  expect(lines(others, 'call failed').filter(isLate)).toEqual([]);
  expect(lines(others, 'call succeeded').filter(isLate)).not.toEqual([]);
  expect(others.flatMap(({ failures }) => failures)).toEqual([]);
});
