import { expect, test } from 'vitest';
import { interruptedTwice } from '../../src/protocol/messages.js';
import type { VersionSpec } from '../../src/protocol/spec.js';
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

const changing = [
  'activate',
  'start',
  'stop',
  'companions',
  'spare',
  'switch',
  'withdraw',
] as const;
const installed = { version: '1', content: {} } as VersionSpec;
const spec = { version: '2', content: {} } as VersionSpec;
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

const mandates = ['granted', 'doubtful', 'suspended', 'revoked', 'halted'] as const;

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
    'back stop': 2,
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

test('while the resource should be stopped, no phase runs that starts the old version', () => {
  const performed = transitions
    .filter(
      ({ facts, event, change, next }) =>
        facts.shouldBeStopped && event.type === 'tick' && next === change,
    )
    .map(({ change }) => change)
    .filter(({ course, phase }) => course.direction === 'back' || phase === 'withdraw');

  expect(new Set(performed.map(({ phase }) => phase))).toEqual(
    new Set(['drain', 'activate', 'stop']),
  );
});

test('a way back ends stopped, or says what has failed, exactly if the resource should be stopped', () => {
  const endsIf = (shouldBeStopped: boolean) =>
    new Set(
      transitions.flatMap(({ change, facts, next }) =>
        change.course.direction === 'back' &&
        facts.shouldBeStopped === shouldBeStopped &&
        'outcome' in next
          ? [next.outcome]
          : [],
      ),
    );

  expect(endsIf(true)).toEqual(new Set(['stopped', 'not-stopped', 'not-restored', 'not-begun']));
  expect(endsIf(false)).toEqual(
    new Set([
      'completed',
      'rolled-back',
      'still-serving',
      'unhealthy',
      'not-restored',
      'not-begun',
    ]),
  );
});

function failureOf({ change, next }: Transition): Failure | undefined {
  if ('outcome' in next) return 'failure' in next ? next.failure : undefined;
  return next.course !== change.course && isRecovery(next.course) ? next.course.cause : undefined;
}

/**
 * Drives the machine as `ChangeDriver` does, through every sequence of events and facts. Transitions that
 * differ only in the counts of other phases are all explored, but returned once.
 */
function explore(): Transition[] {
  const found = new Map<string, Transition>();
  const worlds = new Map<string, World>();
  const visit = (world: World) => {
    const { change, crashes, markers } = world;
    const counts = changing.map((phase) => `${crashes[phase] ?? 0}${change.crashes[phase] ?? 0}`);
    worlds.set(`${nameOf(change)} ${counts} ${markers} ${change.usedMarkers}`, world);
  };

  for (const course of courses)
    for (const position of positions)
      for (const to of [spec, installed])
        visit({
          change: { ...position, ...uninterrupted, course, spec: to },
          crashes: {},
          markers: 0,
        });

  // The iterator also yields the worlds that are added meanwhile.
  for (const before of worlds.values()) {
    const isRunning = before.change.phaseState === 'running';
    for (const [event, world] of isRunning ? whileRunning(before) : whileDue(before)) {
      const { change, crashes, markers } = world;
      for (const facts of factsFor(change, event)) {
        const next = nextChange(change, event, facts);
        const key = `${nameOf(change)} ${crashes[change.phase]} ${event.type} ${facts.shouldBeStopped} ${nameOf(next)}`;
        found.set(key, { change, crashes, markers, event, facts, next });
        // A machine without a limit would be explored forever.
        if ('outcome' in next || (crashes[change.phase] ?? 0) > 2) continue;
        if (next !== change)
          visit({ change: next, crashes: hasTurned(change, event, next) ? {} : crashes, markers });
        else if (event.type === 'tick' && !isRunning) visit(running(world));
      }
    }
  }
  return [...found.values()];
}

/** The way back has no mandate, and the companions only decide what follows a finished phase. */
function* factsFor({ course }: Change, event: ChangeEvent): Generator<Facts> {
  for (const mandate of course.direction === 'forward' ? mandates : (['granted'] as const))
    for (const hasCompanions of event.type === 'done' ? [true, false] : [true])
      for (const shouldBeStopped of [true, false])
        for (const hasMoved of course.reason === 'rollout' ? [true, false] : [true])
          yield { mandate, installed, hasCompanions, hasMoved, shouldBeStopped };
}

/** An undo that starts over because its record is lost still leads to the same version. */
function hasTurned({ course }: Change, event: ChangeEvent, next: Change): boolean {
  if (event.type === 'restarted' && course.direction === 'back') return false;
  return isRecovery(next.course) && !isRecovery(course);
}

function nameOf(state: Change | EndedChange): string {
  if ('outcome' in state) return `${state.outcome} ${'failure' in state && state.failure.message}`;
  const { mode, phase, phaseState, course, spec } = state;
  const isUnconfirmed = mode === 'overlap' && state.isUnconfirmed === true;
  return `${mode} ${phase} ${phaseState} ${course.reason} ${spec?.version} ${isUnconfirmed}`;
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
  const crash = changing.some((each) => each === phase)
    ? { [phase]: (crashes[phase] ?? 0) + 1 }
    : {};
  yield [restarted(markers), { ...world, crashes: { ...crashes, ...crash } }];
  if (['start', 'companions', 'withdraw'].includes(phase) && markers === 0)
    yield [restarted(1), { ...world, markers: 1 }];
  // This crash cannot be counted, because the journal doesn't say where it has happened.
  yield [restarted(markers, true), world];
}

function restarted(plannedRestarts: number, isJournalOutdated = false): ChangeEvent {
  return { type: 'restarted', plannedRestarts, isJournalOutdated };
}
