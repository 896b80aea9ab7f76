import { describe, expect, test } from 'vitest';
import type { VersionSpec } from '../../src/protocol/spec.js';
import {
  type Change,
  type ChangeEvent,
  type Course,
  type EndedChange,
  hasTraffic,
  inPlacePhases,
  isRecovery,
  isUntouched,
  type Mandate,
  nextChange,
  overlapPhases,
  type Position,
  type Recovery,
} from '../../src/switching/change-machine.js';
import { begin, uninterrupted } from '../../src/switching/interruptions.js';

const installed = { version: '1', content: {} } as VersionSpec;
const facts = { installed, hasCompanions: true, hasMoved: true, shouldBeStopped: false };
const spec = { version: '2', content: {} } as VersionSpec;
const rollout = { resource: 'shop', id: 'a' };
const ports = { from: 1, to: 2 };
const inPlace = (phase: (typeof inPlacePhases)[number]) => begun({ mode: 'in-place', phase });
const overlap = (phase: (typeof overlapPhases)[number]) => begun({ mode: 'overlap', phase, ports });

const events = {
  tick: { type: 'tick' },
  done: { type: 'done' },
  failed: { type: 'failed', failure: { message: 'refused', output: '' } },
  restarted: { type: 'restarted', plannedRestarts: 0, isJournalOutdated: false },
} as const satisfies Record<string, ChangeEvent>;

const everyPhase = [...inPlacePhases.map(inPlace), ...overlapPhases.map(overlap)];

/** Those on the way forward. */
const everyChange = everyPhase.filter(({ phase }) => phase !== 'stop' && phase !== 'stay');

test.for([
  [inPlace('drain'), 'granted', 'drain activate start companions check watch completed'],
  [inPlace('drain'), 'doubtful', 'drain activate start companions check hold'],
  [overlap('switch'), 'doubtful', 'switch companions check watch linger'],
  [inPlace('drain'), 'suspended', 'declined'],
  [inPlace('start'), 'suspended', 'start companions check hold'],
  [inPlace('hold'), 'granted', 'check watch completed'],
  [inPlace('hold'), 'revoked', '<drain <activate <start <companions <check rolled-back'],
  [inPlace('watch'), 'revoked', 'orphaned'],
  [overlap('spare'), 'granted', 'spare verify switch companions check watch completed'],
  [overlap('spare'), 'suspended', 'spare verify hold'],
  [overlap('switch'), 'suspended', 'withdraw hold'],
  [overlap('companions'), 'suspended', 'companions check watch linger'],
  [overlap('hold'), 'granted', 'verify switch companions check watch completed'],
  [overlap('hold'), 'revoked', '<stay still-serving'],
  [overlap('linger'), 'granted', 'completed'],
  [overlap('companions'), 'halted', '<verify <switch <companions <check rolled-back'],
] as const)('$0.mode in $0.phase, if $1, goes on with $2', ([change, mandate, expected]) => {
  expect(namesOf(run(change, mandate))).toBe(expected);
});

test.for(everyChange)('after a crash in $mode $phase, the mandate decides', (change) => {
  const resumed = nextChange(change, events.restarted, { mandate: 'suspended', ...facts });
  const isExposed = (state: Change | EndedChange) =>
    'phase' in state && state.spec === spec && hasTraffic(state);

  expect(run(resumed, 'granted').at(-1)).toMatchObject({ outcome: 'completed' });
  expect(run(resumed, 'revoked').filter((state) => 'spec' in state && state.spec === spec)).toEqual(
    [],
  );
  if (!hasTraffic(change)) expect(run(resumed, 'suspended').filter(isExposed)).toEqual([]);
});

describe('the table of crashes on the way forward', () => {
  const restart = '<drain <activate <start <companions <check rolled-back';
  const switchBack = '<verify <switch <companions <check rolled-back';

  test('a drain is not recorded, so a crash ends the change', () => {
    expect(everyChange.filter(isUntouched)).toEqual([inPlace('drain')]);
  });

  test.for([
    [inPlace('activate'), 'activate start companions check hold', restart],
    [inPlace('start'), 'start companions check hold', restart],
    [inPlace('companions'), 'companions check hold', restart],
    [inPlace('check'), 'check hold', restart],
    [inPlace('hold'), 'hold', restart],
    [inPlace('watch'), 'recheck watch completed', 'orphaned'],
    [inPlace('recheck'), 'recheck watch completed', 'orphaned'],
    [overlap('spare'), 'spare verify hold', '<stay still-serving'],
    [overlap('verify'), 'verify hold', '<stay still-serving'],
    [overlap('hold'), 'hold', '<stay still-serving'],
    [overlap('switch'), 'withdraw hold', '<stay still-serving'],
    [overlap('withdraw'), 'withdraw hold', '<stay still-serving'],
    [overlap('companions'), 'companions check watch linger', switchBack],
    [overlap('check'), 'check watch linger', switchBack],
    [overlap('watch'), 'check watch linger', switchBack],
    [overlap('linger'), 'check watch linger', switchBack],
  ] as const)('$0.mode $0.phase goes on with $1, and then $2', ([change, meanwhile, atLast]) => {
    const states = run(crash(change), 'suspended');
    const last = states.findLast((state) => 'phase' in state) ?? change;

    expect([states, run(last, 'revoked')].map(namesOf)).toEqual([meanwhile, atLast]);
  });
});

describe('if the pools are silent during the switch', () => {
  const silent = { ...facts, hasMoved: false };
  const next = (
    state: Change | EndedChange,
    event: ChangeEvent,
    mandate: Mandate,
    known = silent,
  ) => ('outcome' in state ? state : nextChange(begin(state), event, { ...known, mandate }));
  const after = (phases: number) => {
    let state: Change | EndedChange = overlap('switch');
    for (let count = 0; count < phases; count += 1) state = next(state, events.done, 'doubtful');
    return state;
  };

  test.for([
    ['companions', 1],
    ['check', 2],
    ['watch', 3],
    ['linger', 4],
  ] as const)('%s withdraws the port without the lease, also after a crash', ([phase, count]) => {
    const states = [after(count), crash(after(count))];

    expect(nameOf(after(count))).toBe(phase);
    for (const state of states)
      expect(nameOf(next(state, events.tick, 'suspended'))).toBe('withdraw');
  });

  test('a late confirmation is remembered across a crash', () => {
    const confirmed = next(after(1), events.done, 'granted', facts);

    expect(nameOf(next(crash(confirmed), events.tick, 'suspended'))).toBe('check');
  });

  test('a command that restarts the agent does not make the change start over', () => {
    expect(nameOf(next(crash(after(1), 1), events.tick, 'suspended'))).toBe('companions');
  });
});

describe('the table of crashes on the way back', () => {
  const restart = '<drain <activate <start <companions <check <watch rolled-back';
  const undo = (change: Change): Change => ({
    ...change,
    course: { direction: 'back', reason: 'undo' },
  });

  /** What runs after this many crashes in a row. The lease is gone, which must not matter. */
  function after(crashes: number, change: Change, shouldBeStopped = false): string {
    let state: Change | EndedChange = change;
    for (let count = 0; count < crashes; count += 1) state = crash(state);
    return namesOf(run(state, 'revoked', events.done, shouldBeStopped));
  }

  test.for([
    [back(inPlace('drain')), restart],
    [back(inPlace('check')), '<check <watch rolled-back'],
    [back(inPlace('recheck')), '<recheck <watch rolled-back'],
    [back(inPlace('watch')), '<recheck <watch rolled-back'],
    [back(overlap('verify')), '<verify <switch <companions <check rolled-back'],
    [back(overlap('check')), '<check rolled-back'],
    [back(overlap('stay')), '<stay still-serving'],
    [undo(overlap('watch')), '<check <watch completed'],
  ] as const)('$0.mode $0.phase goes on with $1, without a limit', ([change, expected]) => {
    expect([after(1, change), after(50, change)]).toEqual([expected, expected]);
  });

  test.for([
    [back(inPlace('activate')), '<activate <start <companions <check <watch', 'not-restored'],
    [back(inPlace('start')), '<start <companions <check <watch', 'not-restored'],
    [back(inPlace('companions')), '<companions <check <watch', 'not-restored'],
    [
      back(overlap('spare'), 'late-failure'),
      '<spare <verify <switch <companions <check',
      'not-restored',
    ],
    [back(overlap('switch'), 'late-failure'), '<switch <companions <check', 'not-restored'],
    [back(overlap('switch')), '<switch <companions <check', restart],
    [back(overlap('companions')), '<companions <check', 'not-restored'],
  ] as const)(
    '$0.mode $0.phase goes on with $1, and the second time $2',
    ([change, first, second]) => {
      expect([after(1, change), after(2, change)]).toEqual([`${first} rolled-back`, second]);
    },
  );

  test.for(everyPhase)('$mode $phase leads to a stop if one is desired', (position) => {
    const change = back(position);
    const exceptions: Partial<Record<Change['phase'], string[]>> = {
      drain: ['<drain <activate <stop stopped', '<drain <activate <stop stopped'],
      activate: ['<activate <stop stopped', 'not-restored'],
      stop: ['<stop stopped', 'not-stopped'],
    };
    const usual = change.mode === 'overlap' ? '<activate <stop stopped' : '<stop stopped';

    expect([after(1, change, true), after(2, change, true)]).toEqual(
      exceptions[change.phase] ?? [usual, usual],
    );
  });

  test('a stop that has ended meanwhile is replaced by a start', () => {
    expect(after(1, back(inPlace('stop')))).toBe('<start <companions <check <watch rolled-back');
  });

  test('an undo ends with a crash in its drain, and turns around after a second crash', () => {
    expect(isUntouched(undo(inPlace('drain')))).toBe(true);
    expect(after(2, undo(inPlace('start')))).toBe(restart);
    expect(after(2, undo(overlap('switch')))).toBe(
      '<verify <switch <companions <check rolled-back',
    );
    expect(after(2, undo(inPlace('stop')), true)).toBe('not-stopped');
    expect(after(2, { ...undo(inPlace('start')), spec: installed })).toBe('not-restored');
  });
});

test.for(everyChange)('a change ends even if everything fails from $mode $phase on', (change) => {
  const [, ...wayBack] = run(change, 'granted', events.failed);

  expect(wayBack.every((state) => 'outcome' in state || isRecovery(state.course))).toBe(true);
  expect(wayBack.length).toBeLessThanOrEqual(3);
});

test('a crash does not make a serving node restart without a witness', () => {
  const resumed = nextChange(inPlace('watch'), events.restarted, {
    mandate: 'suspended',
    ...facts,
  });

  expect(run(resumed, 'suspended').map(nameOf)).toEqual(['recheck', 'watch', 'completed']);
  expect(run(resumed, 'revoked').map(nameOf)).toEqual(['orphaned']);
});

test.for([
  ['linger', 'revoked'],
  ['watch', 'halted'],
  ['withdraw', 'suspended'],
] as const)('a dead old instance in %s does not stop a new one that works', ([phase, mandate]) => {
  expect(run(overlap(phase), mandate, events.failed).map(nameOf).slice(-2)).toEqual([
    '<verify',
    'not-restored',
  ]);
});

test('the failed undo of a restart is not repeated', () => {
  const course: Course = { direction: 'back', reason: 'undo' };
  const undo = { ...inPlace('check'), course, spec: installed };

  expect(run(undo, 'granted', events.failed).map(nameOf)).toEqual(['<check', 'unhealthy']);
});

test('a command that is interrupted twice fails, unless it has restarted the agent on purpose', () => {
  const after = (plannedRestarts: number) =>
    run(crash(crash({ ...inPlace('start'), ...uninterrupted }), plannedRestarts), 'granted')[0];

  expect([after(0), after(1)]).toMatchObject([{ phase: 'drain' }, { phase: 'start' }]);
});

test('the second crash in a switch fails it, although the lease has gone and come back', () => {
  const crashed = crash({ ...overlap('switch'), ...uninterrupted });
  const again = reach('switch', reach('hold', crashed, 'suspended'), 'granted');

  expect(namesOf(run(crash(again), 'suspended'))).toBe(
    '<verify <switch <companions <check rolled-back',
  );
});

test("a rollout's change is confirmed after the rollout, and a catch-up needs neither it nor a lease", () => {
  const course: Course = { direction: 'forward', reason: 'catch-up' };

  expect(run(overlap('spare'), 'granted').at(-1)).toMatchObject({ confirmation: { rollout } });
  expect(run({ ...overlap('spare'), course }, 'revoked').at(-1)).toMatchObject({
    confirmation: { due: 'now' },
  });
});

function begun(position: Position): Change {
  const course = { direction: 'forward', reason: 'rollout', rollout } as const;
  return begin({ ...position, ...uninterrupted, course, spec });
}

function back(change: Change, reason: Recovery['reason'] = 'failure'): Change {
  const course = {
    direction: 'back',
    reason,
    cause: events.failed.failure,
    from: 'update',
  } as const;
  return { ...change, course, spec: installed };
}

/** Begins the phase, and returns the state after a crash in it. */
function crash(state: Change | EndedChange, plannedRestarts = 0): Change | EndedChange {
  if ('outcome' in state) return expect.unreachable(`the change is ${state.outcome}`);
  const event = { ...events.restarted, plannedRestarts };
  return nextChange(begin(state), event, { mandate: 'suspended', ...facts });
}

function reach(name: string, from: Change | EndedChange, mandate: Mandate): Change | EndedChange {
  return run(from, mandate).find((state) => nameOf(state) === name) ?? expect.unreachable(name);
}

/** Lists the phases that run until the change ends or waits, if each has this result. */
function run(
  state: Change | EndedChange,
  mandate: Mandate,
  result: ChangeEvent = events.done,
  shouldBeStopped = false,
): (Change | EndedChange)[] {
  if ('outcome' in state) return [state];
  const now = { ...facts, mandate, shouldBeStopped };
  const from = (next: Change | EndedChange) => run(next, mandate, result, shouldBeStopped);
  const due = nextChange(state, events.tick, now);
  if (due !== state) return from(due);
  if (state.phase === 'hold' || state.phase === 'linger') return [state];
  return [state, ...from(nextChange(begin(state), result, now))];
}

function namesOf(states: readonly (Change | EndedChange)[]): string {
  return states.map(nameOf).join(' ');
}

/** The phases of the way back start with `<`. */
function nameOf(state: Change | EndedChange): string {
  if ('outcome' in state) return state.outcome;
  return state.course.direction === 'back' ? `<${state.phase}` : state.phase;
}
