import { expect, test } from 'vitest';
import { interruptedTwice } from '../../src/protocol/messages.js';
import type { Spec } from '../../src/protocol/spec.js';
import {
  type Change,
  type ChangeEvent,
  type Course,
  type EndedChange,
  type Facts,
  type Failure,
  isRecovery,
  nextChange,
  type Position,
} from '../../src/switching/change-machine.js';
import { begin, uninterrupted } from '../../src/switching/interruptions.js';

/** A change, and what has really happened to it. */
interface World {
  readonly change: Change;
  /** The crashes in each phase that changes something, since the change began or turned back. */
  readonly crashes: Readonly<Record<string, number>>;
  /** The restart markers on disk. */
  readonly markers: number;
}

/** What the machine has answered, in a world that already includes the event. */
interface Transition extends World {
  readonly event: ChangeEvent;
  readonly facts: Facts;
  readonly next: Change | EndedChange;
}

const changing = ['activate', 'start', 'companions', 'spare', 'switch', 'withdraw'];
const installed = { version: '1', content: {} } as Spec;
const spec = { version: '2', content: {} } as Spec;
const failure = { message: 'refused', output: '' };
const ports = { from: 1, to: 2 };

const courses: Course[] = [
  { direction: 'forward', reason: 'rollout', rollout: { resource: 'shop', id: 'a' } },
  { direction: 'forward', reason: 'catch-up' },
  { direction: 'back', reason: 'undo' },
  { direction: 'back', reason: 'late-failure', cause: failure, from: 'update' },
];

const positions: Position[] = [
  { mode: 'in-place', phase: 'drain' },
  { mode: 'overlap', phase: 'spare', ports },
  { mode: 'overlap', phase: 'switch', ports },
];

const everyFacts = (['granted', 'doubtful', 'suspended', 'revoked', 'halted'] as const).flatMap(
  (mandate) => [true, false].map((hasCompanions): Facts => ({ mandate, installed, hasCompanions })),
);

const transitions = explore();

test('a phase that changes something never runs again after its second crash', () => {
  const most: Record<string, number> = {};
  for (const { change, crashes } of transitions) {
    const name = `${change.course.direction} ${change.phase}`;
    const count = crashes[change.phase];
    if (count !== undefined) most[name] = Math.max(most[name] ?? 0, count);
  }

  expect(most).toEqual({
    'forward activate': 2,
    'forward start': 2,
    'forward companions': 2,
    'forward spare': 2,
    'forward switch': 2,
    'forward withdraw': 2,
    'back activate': 2,
    'back start': 2,
    'back companions': 2,
    'back spare': 2,
    'back switch': 2,
  });
});

test('detours, planned restarts and crashes in other phases do not count against a phase', () => {
  const blamed = transitions.filter((each) =>
    failureOf(each)?.message.startsWith(interruptedTwice),
  );

  expect(new Set(blamed.map(({ change, crashes }) => crashes[change.phase]))).toEqual(new Set([2]));
});

test('a change turns back only once', () => {
  const resumed = transitions.filter(
    ({ change, next }) => isRecovery(change.course) && 'course' in next && !isRecovery(next.course),
  );

  expect(resumed.slice(0, 1)).toEqual([]);
});

function failureOf({ change, next }: Transition): Failure | undefined {
  if ('outcome' in next) return 'failure' in next ? next.failure : undefined;
  return next.course !== change.course && isRecovery(next.course) ? next.course.cause : undefined;
}

/** Drives the machine as `ChangeDriver` does, through every sequence of events and facts. */
function explore(): Transition[] {
  const found: Transition[] = [];
  const seen = new Set<string>();
  const queue: { world: World; isRunning: boolean }[] = [];

  function visit(world: World, isRunning: boolean) {
    const { course, spec, ...rest } = world.change;
    const way = [course.reason, isRecovery(course) && course.from, spec?.version];
    const key = JSON.stringify([way, rest, world.crashes, world.markers, isRunning]);
    if (!seen.has(key)) queue.push({ world, isRunning });
    seen.add(key);
  }

  for (const course of courses)
    for (const position of positions)
      for (const to of [spec, installed]) {
        const change = { ...position, ...uninterrupted, course, spec: to };
        visit({ change, crashes: {}, markers: 0 }, false);
      }

  for (const { world: before, isRunning } of queue) {
    for (const [event, world] of isRunning ? whileRunning(before) : whileDue(before)) {
      const answers = new Map<string, Change>();
      for (const facts of everyFacts) {
        const next = nextChange(world.change, event, facts);
        found.push({ ...world, event, facts, next });
        if (event.type === 'tick' && next === world.change) {
          if (!isRunning) visit(running(world), true);
        } else if (!('outcome' in next)) answers.set(`${next.phase} ${next.course.reason}`, next);
      }
      // A machine without a limit would be explored forever.
      if (Object.values(world.crashes).some((count) => count > 2)) continue;
      const { course } = world.change;
      const startsOver =
        event.type === 'restarted' && event.isJournalOutdated && course.direction === 'back';
      for (const change of answers.values()) {
        const hasTurned = isRecovery(change.course) && !isRecovery(course) && !startsOver;
        visit({ ...world, change, crashes: hasTurned ? {} : world.crashes }, false);
      }
    }
  }
  return found;
}

function running(world: World): World {
  const clearsMarkers = ['activate', 'switch'].includes(world.change.phase);
  return { ...world, change: begin(world.change), markers: clearsMarkers ? 0 : world.markers };
}

function* whileDue(world: World): Generator<[ChangeEvent, World]> {
  yield [{ type: 'tick' }, world];
  // The plugin has stopped before the phase could begin.
  yield [restarted(world.markers), world];
}

function* whileRunning(world: World): Generator<[ChangeEvent, World]> {
  const { change, crashes, markers } = world;
  const { phase, course } = change;
  yield [{ type: 'tick' }, world];
  yield [{ type: 'failed', failure }, world];
  if (phase !== 'hold' && phase !== 'linger') yield [{ type: 'done' }, world];
  if (phase === 'activate' && course.direction === 'back') yield [{ type: 'unchanged' }, world];
  const crash = changing.includes(phase) ? { [phase]: (crashes[phase] ?? 0) + 1 } : {};
  yield [restarted(markers), { ...world, crashes: { ...crashes, ...crash } }];
  if (['start', 'companions', 'withdraw'].includes(phase) && markers === 0)
    yield [restarted(1), { ...world, markers: 1 }];
  // This crash cannot be counted, because the journal doesn't say where it has happened.
  yield [restarted(markers, true), world];
}

function restarted(plannedRestarts: number, isJournalOutdated = false): ChangeEvent {
  return { type: 'restarted', plannedRestarts, isJournalOutdated };
}
