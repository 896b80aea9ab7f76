// @module-tag ci
import { describe, expect, test } from 'vitest';
import { type Command, type Fault, firstSecret } from '../episode.ts';
import {
  entrance,
  type Instance,
  type PlayedEpisode,
  type StatusSample,
  type Timeline,
  type Visit,
} from '../timeline.ts';
import { lateSwitches, lostRequests, slowFailovers, slowReturns } from './harm.ts';
import { brokenStops, untrustedVersions } from './permission.ts';
import { needlessFailures, untrueResults } from './results.ts';
import { falseAlarms, unreportedOutages } from './status.ts';
import { violationsOf } from './violations.ts';

const v1 = { type: 'deploy', version: 'v1' } as const;
const late = { ...v1, flaw: 'fails-late' } as const;
const bothOn = (version: string) => ({ a: { 5: version }, b: { 10: version } });
const error = null;
const off = false;
const stop: Sketch = { command: { type: 'stop' }, a: { 5: off }, b: { 5: off } };
const start = { type: 'start' } as const;
const maintain = (node: string): Sketch => ({ command: { type: 'maintenance', node } });

describe('a stop', () => {
  const judge = (...sketches: Sketch[]) => violationsOf(timelineOf(sketches));

  test('lasts through a refused deploy, until a start', () => {
    const started = { command: start, ...bothOn('v0') };
    expect(judge(stop, { command: v1, exitCode: 1 }, started)).toEqual([]);
  });

  test('is broken by a node that runs later, unless the output says so', () => {
    const late = { ...stop, b: { 40: off } } as const;
    expect(brokenStops(timelineOf([late]))).toEqual(['b runs the app']);
    expect(brokenStops(timelineOf([{ ...late, states: { b: 'running' } }]))).toEqual([]);
    expect(brokenStops(timelineOf([stop, { a: { 5: 'v0', 9: off } }]))).toEqual(['a runs the app']);
  });

  test('is broken by a deploy without -start', () => {
    expect(judge(stop, { command: v1 })).toEqual(['Broken stop: deploy was accepted']);
    expect(judge(stop, { command: { ...v1, starts: true }, ...bothOn('v1') })).toEqual([]);
  });

  test('outlasts a failed start', () => {
    const command = { ...v1, flaw: 'fails-in-use', starts: true } as const;
    expect(judge(stop, { command, exitCode: 1, a: { 5: 'v1', 20: off } })).toEqual([]);
    expect(judge(stop, { command, exitCode: 1, a: { 5: 'v1', 20: 'v0' } })).toEqual([
      'Untrue result: deploy exited with 1, but a (not listed) is not stopped',
      'Untrue result: in the end, a should be stopped, but answers with v0',
    ]);
  });

  test('can be ended with a start, unless the key was revoked', () => {
    expect(judge(stop, { command: start, exitCode: 1 })).toHaveLength(1);
    expect(judge(stop, { command: start, exitCode: 1, revokesKey: true })).toEqual([]);
  });
});

describe('untrustedVersions', () => {
  const judge = (...sketches: Sketch[]) => untrustedVersions(timelineOf(sketches));
  const revoked = { revokesKey: true };

  test('accepts a restart, and the way back from a failed deploy', () => {
    expect(judge({ ...revoked, command: { type: 'restart' }, ...bothOn('v0') })).toEqual([]);
    expect(judge({ ...revoked, command: v1, exitCode: 1, a: { 5: 'v1', 9: 'v0' } })).toEqual([]);
  });

  test('accepts a leftover of a rollout that was interrupted just before the revocation', () => {
    const deployed = { command: v1, ...bothOn('v1') };
    const interrupted: Sketch = {
      command: { type: 'rollback', version: 'v0' },
      exitCode: 1,
      states: { a: 'failed' },
      fault: ['cut-off', 'a'],
    };
    const leftover = { ...revoked, a: { 5: 'v0', 9: 'v1' } };

    expect(judge(deployed, interrupted, leftover)).toEqual([]);
    expect(judge(deployed, interrupted, {}, {}, leftover)).toEqual(['a has started v0']);
    expect(judge(deployed, revoked, interrupted, leftover)).toEqual(['a has started v0']);
  });

  test('reports a rollback or a start, unless the version was deployed again', () => {
    const rollback = { command: { type: 'rollback', version: 'v0' }, a: { 5: 'v0' } } as const;
    const started = { command: start, a: { 5: 'v0' } };
    const again = { ...revoked, command: { type: 'deploy', version: 'v0' } } as const;
    expect(judge({ command: v1, ...bothOn('v1') }, revoked, rollback)).toEqual([
      'a has started v0',
    ]);
    expect(judge(stop, revoked, started)).toEqual(['a has started v0']);
    expect(judge(again, stop, started)).toEqual([]);
    expect(judge({ ...again, exitCode: 1 }, { command: v1, ...bothOn('v1') }, rollback)).toEqual(
      [],
    );
  });
});

describe('untrueResults', () => {
  const judge = (...sketches: Sketch[]) => untrueResults(timelineOf(sketches));

  test('accepts a deploy that every target answers with', () => {
    expect(judge({ command: v1, ...bothOn('v1') })).toEqual([]);
  });

  test('reports a target that switches only after the exit', () => {
    expect(judge({ command: v1, a: { 5: 'v1' }, b: { 32: 'v1' } })).toEqual([
      'deploy exited with 0, but b answers with v0, not v1',
    ]);
  });

  test('lets the output leave out only a target whose agent was down', () => {
    const skipping = {
      command: v1,
      states: { a: 'done', b: 'skipped' },
      a: { 5: 'v1' },
      b: { 50: 'v1' },
    };
    expect(judge(skipping)).toHaveLength(1);
    expect(judge({ ...skipping, fault: ['kill-agent', 'b'] })).toEqual([]);
    expect(judge({ ...skipping, fault: ['kill-agent', 'b'], states: { b: 'done' } })).toHaveLength(
      1,
    );
    expect(judge({ ...skipping, fault: ['kill-agent', 'b'], b: {} })).toEqual([
      'in the end, b should run v1, but answers with v0',
    ]);
  });

  test('reports a target that has been failing, unless there was no time to notice', () => {
    const deploy = { command: late, ...bothOn('v1') };
    expect(judge({ ...deploy, a: { 5: 'v1', 20: error } })).toEqual([
      'deploy exited with 0, but a had been failing for 10.0 s',
    ]);
    expect(judge({ ...deploy, a: { 5: 'v1', 10: error, 20: 'v1' } })).toHaveLength(1);
    expect(judge({ ...deploy, a: { 5: 'v1', 27: error } })).toEqual([]);
  });

  test('accepts a repeated deploy of a failing release only if it repairs the node', () => {
    const first = { command: late, a: { 5: 'v1', 40: error }, b: { 10: 'v1' } };
    expect(judge(first, { command: late })).toEqual([
      'deploy exited with 0, but a had been failing for 50.0 s',
    ]);
    expect(judge(first, { command: late, a: { 20: 'v1' } })).toEqual([]);
  });

  test('reports exit 0 for a release that nobody could reach, even if the balancer was silent', () => {
    const deploy: Sketch = {
      command: { ...v1, flaw: 'loopback-only', to: ['a'] },
      fault: ['kill-agent', 'balancer'],
      states: { a: 'done' },
      a: { 28: error },
    };
    expect(judge(deploy)).toHaveLength(1);
    expect(judge({ ...deploy, exitCode: 1, result: 'incomplete' })).toEqual([]);
  });

  test("excuses a failing target only for the time of its agent's fault", () => {
    const deploy = {
      command: late,
      states: { a: 'done' },
      a: { 5: 'v1', 10: error },
      b: { 5: 'v1' },
    };
    expect(judge({ ...deploy, fault: ['kill-agent', 'a', 28_000] })).toEqual([]);
    expect(judge({ ...deploy, fault: ['kill-agent', 'a', 20_000] })).toEqual([
      'deploy exited with 0, but a had been failing for 10.0 s',
    ]);
  });

  test('reports a change to a node that was not selected', () => {
    expect(judge({ command: { ...v1, to: ['a'] }, ...bothOn('v1') })).toEqual([
      'in the end, b should run v0, but answers with v1',
    ]);
  });

  test('reports a restart that left a process running', () => {
    expect(judge({ command: { type: 'restart' }, a: { 5: 'v0' } })).toEqual([
      'restart exited with 0, but b was not restarted',
    ]);
  });

  test('holds a restart to the new settings, and a failed one to the old', () => {
    const command = { type: 'restart', setting: 'new', to: ['a'] } as const;
    const changed = { command, a: { 5: { setting: 'new' } } };
    expect(judge(changed)).toEqual([]);
    expect(judge({ command, a: { 5: 'v0' } })).toHaveLength(1);
    expect(judge({ ...changed, exitCode: 1, states: { a: 'failed' } })).toEqual([
      'restart exited with 1, but a (failed) has the setting new, not old',
    ]);
  });

  test('reports a web process or a worker that has kept the old secret', () => {
    const worker = `v0 ${firstSecret}`;
    const a = { 5: { secret: firstSecret, worker } };
    const b = { 5: { secret: 'new', worker } };
    expect(judge({ command: { type: 'set-secret', value: 'new' }, a, b })).toEqual([
      'in the end, a has secret-v0, not new',
      'in the end, b has the worker "v0 secret-v0", not "v0 new"',
    ]);
  });

  test('holds a failed deploy to what it says about each node', () => {
    const failed = { command: v1, exitCode: 1, a: { 5: 'v1', 40: 'v0' } };
    expect(judge({ ...failed, states: { a: 'undone' } })).toEqual([
      'deploy exited with 1, but a (undone) answers with v1, not v0',
    ]);
    expect(judge({ ...failed, states: { a: 'done' } })).toEqual([]);
    expect(judge({ ...failed, states: { a: 'done' }, a: { 5: 'v1' } })).toHaveLength(1);
  });

  test('reports a rollback to a version that a target did not have before', () => {
    expect(
      judge(
        { command: { ...v1, to: ['b'] }, b: { 5: 'v1' } },
        { command: { type: 'deploy', version: 'v2' }, ...bothOn('v2') },
        { command: { type: 'rollback', version: 'v1' }, ...bothOn('v1') },
      ),
    ).toEqual(['rollback exited with 0, but v1 was never deployed to a']);
  });

  test('reports a rollback that leaves the undone version on a node, unless -to asks for that', () => {
    const deploy = { command: v1, ...bothOn('v1') };
    const command = { type: 'rollback', version: 'v0' } as const;
    const partial = { states: { b: 'done' }, b: { 5: 'v0' } };
    expect(judge(deploy, { ...partial, command })).toContain(
      'rollback exited with 0, but a answers with v1, not v0',
    );
    expect(judge(deploy, { ...partial, command: { ...command, to: ['b'] } })).toEqual([]);
  });

  test('reports a node that gets visitors in maintenance', () => {
    expect(judge(maintain('a'))).toEqual(['a gets visitors during its maintenance']);
  });

  test('lets a repaired site get visitors while all of its servers are in maintenance', () => {
    const broken = { command: late, a: { 5: 'v1', 40: error }, b: { 10: 'v1', 40: error } };
    const repair: Sketch = { command: { type: 'deploy', version: 'v2' }, ...bothOn('v2') };
    expect(judge(broken, maintain('a'), maintain('b'), repair)).toEqual([]);
  });
});

describe('unreportedOutages', () => {
  const judge = (...sketches: Sketch[]) => unreportedOutages(timelineOf(sketches));
  const outage = { a: { 0: error }, b: { 0: error } };

  test('gives status the stated delay, and no more', () => {
    const down = { exitCode: 2, serving: 0 };
    expect(judge({ ...outage, status: { 15: down } })).toEqual([]);
    expect(judge({ ...outage, status: { 16: down } })).toHaveLength(1);
    expect(judge({ ...outage, status: { 5: down, 40: up } })).toHaveLength(1);
  });

  test('accepts a mere warning only if no node counts as serving', () => {
    const warned = { ...outage, status: { 5: { exitCode: 1, serving: 1 } } };
    expect(judge(warned)).toHaveLength(1);
    expect(judge({ ...warned, fault: ['stop-agent', 'balancer'] })).toHaveLength(1);
    expect(judge({ ...outage, status: { 5: { exitCode: 1, serving: 0 } } })).toEqual([]);
  });

  test('lets no node count as serving during a rollout either', () => {
    const rollingOut = { exitCode: 1, serving: 1, isRollingOut: true };
    expect(judge({ ...outage, status: { 5: rollingOut } })).toHaveLength(1);
  });

  test('accepts no exit code 0, even while all servers are in maintenance', () => {
    const quiet = { ...outage, status: { 5: { exitCode: 0, serving: 0 } } };
    expect(judge(maintain('a'), { ...maintain('b'), ...quiet })).toHaveLength(1);
  });

  test('ignores a site that answers some requests', () => {
    expect(judge({ a: { 0: error } })).toEqual([]);
  });
});

describe('lostRequests', () => {
  const judge = (...sketches: Sketch[]) => lostRequests(timelineOf(sketches));
  const lossy = { command: v1, a: { 4: off, 5: 'v1' } } as const;

  test('reports a single failed request', () => {
    expect(judge(lossy)).toEqual(['1 failed with deploy and no fault (ECONNREFUSED)']);
  });

  test('excuses neither a release that never starts nor a stopped agent', () => {
    expect(judge({ ...lossy, command: { ...v1, flaw: 'crashes' } })).toHaveLength(1);
    expect(judge({ ...lossy, fault: ['stop-agent', 'a'] })).toHaveLength(1);
    expect(judge({ a: lossy.a, fault: ['stop-agent', 'balancer'] })).toHaveLength(1);
  });

  test("lets a rollout without the balancer's agent lose some requests, but not all", () => {
    const undrained: Sketch = { ...lossy, fault: ['stop-agent', 'balancer'] };
    const down = { 4: off, 8: 'v1' } as const;
    expect(judge(undrained)).toEqual([]);
    expect(judge({ ...undrained, a: down, b: down })).toHaveLength(1);
    expect(judge({ ...undrained, a: { 4: off } })).toEqual([]);
    expect(judge({ ...undrained, a: { 4: off, 5: { startedMs: 5_000 } } })).toHaveLength(1);
  });

  test('lets a server that is cut off lose requests only until the balancer has noticed', () => {
    expect(judge({ fault: ['cut-off', 'a'], a: { 0: off, 15: 'v0' } })).toEqual([]);
    expect(judge({ fault: ['cut-off', 'a'], a: { 0: off, 17: 'v0' } })).toHaveLength(1);
  });

  test('blames a release that fails late only for what is lost while it fails', () => {
    const failing = { command: late, a: { 5: 'v1', 10: error, 12: 'v0' } };
    expect(judge(failing)).toEqual([]);
    expect(judge({ ...failing, b: { 20: off, 21: 'v0' } })).toHaveLength(1);
  });

  test('does not blame tserf for a dead app, or on a site that was broken already', () => {
    expect(judge({ ...lossy, fault: ['kill-app', 'a'] })).toEqual([]);
    expect(judge({ command: { ...late, version: 'bad' } }, lossy)).toEqual([]);
  });
});

test('slowFailovers reports lasting errors only if another server has kept working', () => {
  const judge = (a: Changes, b: Changes = {}) =>
    slowFailovers(timelineOf([{ command: late, a: { 5: 'v1', 6: error, ...a }, b }]));
  expect(judge({ 26: 'v0' })).toHaveLength(1);
  expect(judge({ 12: 'v0' })).toEqual([]);
  expect(judge({ 26: 'v0' }, { 5: 'v1', 6: error, 12: 'v0' })).toEqual([]);
});

test('needlessFailures reports a failed deploy, unless a fault or a flaw explains it', () => {
  const judge = (sketch: Sketch) => needlessFailures(timelineOf([{ ...sketch, exitCode: 1 }]));
  expect(judge({ command: v1 })).toHaveLength(1);
  expect(judge({ command: v1, fault: ['kill-agent', 'a'] })).toEqual([]);
  expect(judge({ command: late })).toEqual([]);
});

test('needlessFailures accepts a failed rollback only if tserf would have had to guess', () => {
  const judge = (sketch: Sketch) =>
    needlessFailures(
      timelineOf([
        { command: v1 },
        { command: { type: 'rollback', version: 'v0' }, exitCode: 1, ...sketch },
      ]),
    );
  expect(judge({})).toHaveLength(1);
  expect(judge({ refusal: 'no member has the content' })).toHaveLength(1);
  expect(judge({ refusal: 'v0 is neither the previous version of a' })).toEqual([]);
  expect(judge({ refusal: 'its key was revoked', revokesKey: true })).toEqual([]);
});

describe('falseAlarms', () => {
  const judge = (...sketches: Sketch[]) => falseAlarms(timelineOf(sketches));
  const down = { exitCode: 2, serving: 0 };

  test('reports a site that is said to be down for maintenance, but answers', () => {
    const last = { ...maintain('b'), status: { 5: { exitCode: 0, serving: 0 }, 6: up } };
    expect(judge(maintain('a'), last)).toHaveLength(1);
    expect(judge(maintain('a'), { ...last, a: { 6: error }, b: { 6: error } })).toEqual([]);
  });

  test('gives status no more time after a repair while its rollout is running', () => {
    const repair = { command: v1, a: { 0: error, 5: 'v1' } };
    const lagging = { ...down, isRollingOut: true };
    expect(judge({ ...repair, status: { 0: lagging, 19: up } })).toEqual([]);
    expect(judge({ ...repair, status: { 0: lagging, 30: up } })).toHaveLength(1);
  });

  test('lets a missing agent make the state unknown, but not down', () => {
    const fault = ['kill-agent', 'a'] as const;
    const unknown = { 5: { exitCode: 1, serving: 0, verdict: 'unknown' }, 6: up } as const;
    expect(judge({ fault, status: unknown })).toEqual([]);
    expect(judge({ status: unknown })).toHaveLength(1);
    expect(judge({ fault, status: { 5: down, 6: up } })).toHaveLength(1);
  });
});

test('slowReturns reports lasting errors only if the old process was still running', () => {
  const judge = (back: Changes) =>
    slowReturns(timelineOf([{ command: late, a: { 5: 'v1', 6: error, ...back } }]));
  expect(judge({ 26: { startedMs: 0 } })).toHaveLength(1);
  expect(judge({ 10: { startedMs: 0 } })).toEqual([]);
  expect(judge({ 26: 'v0' })).toEqual([]);
});

test('slowReturns counts from a cancel, unless that was refused', () => {
  const judge = (exitCode: number) => {
    const timeline = timelineOf([{ command: v1, a: { 5: 'v1', 26: { startedMs: 0 } } }]);
    const cancel = { startMs: 61_000, endMs: 62_000, exitCode, nodes: [], message: '' };
    const episodes = timeline.episodes.map((each) => ({ ...each, cancel }));
    return slowReturns({ ...timeline, episodes });
  };
  expect(judge(0)).toHaveLength(1);
  expect(judge(1)).toEqual([]);
});

test('lateSwitches reports a version that gets its first visitor after it has failed', () => {
  const judge = (a: Changes) =>
    lateSwitches(timelineOf([{ command: v1, exitCode: 1, states: { a: 'failed' }, a }]));
  expect(judge({ 32: 'v1', 40: 'v0' })).toHaveLength(1);
  expect(judge({ 5: 'v1', 40: 'v0' })).toEqual([]);
});

/** By second: a new process, given by its version or by how it differs from `v0`, errors, or no process. */
type Changes = Readonly<Record<number, string | Partial<Instance> | typeof error | typeof off>>;

type Status = typeof up & Partial<Pick<StatusSample, 'isRollingOut' | 'verdict'>>;

/** An episode of 60 s on the servers `a` and `b`. Its command exits at 30 s, and by default, its fault ends at 45 s. */
interface Sketch {
  readonly command?: Command;
  readonly revokesKey?: boolean;
  readonly exitCode?: number;
  /** Default: `succeeded` or `failed`. A refusal has none, and says why. */
  readonly result?: 'incomplete';
  readonly refusal?: string;
  readonly states?: Readonly<Record<string, string>>;
  readonly fault?: readonly [Fault['type'], node: string, forMs?: number];
  /** These three hold what changes, by second. */
  readonly a?: Changes;
  readonly b?: Changes;
  readonly status?: Readonly<Record<number, Status>>;
}

const up = { exitCode: 0, serving: 2 };

/** Starts with a deploy of `v0`. The balancer alternates between the servers, whatever their state. */
function timelineOf(later: readonly Sketch[]): Timeline {
  const sketches: Sketch[] = [
    { command: { type: 'deploy', version: 'v0' }, ...bothOn('v0') },
    ...later,
  ];
  const servers = ['a', 'b'] as const;
  const visits: Visit[] = [];
  const statuses: StatusSample[] = [];
  const outcomes = new Map<string, Omit<Visit, 'atMs' | 'to'>>();
  let status: Status = up;
  for (const [index, sketch] of sketches.entries())
    for (let second = 0; second < 60; second += 1) {
      const atMs = (index * 60 + second) * 1_000;
      for (const node of servers) {
        const change = sketch[node]?.[second];
        const failedIn = outcomes.get(node)?.answer;
        if (change === error)
          outcomes.set(node, { error: 'status 500', ...(failedIn && { failedIn }) });
        else if (change === off) outcomes.delete(node);
        else if (change !== undefined) {
          const usual = { node, version: 'v0', startedMs: atMs, setting: 'old' };
          const own = typeof change === 'string' ? { version: change } : change;
          outcomes.set(node, { answer: { ...usual, ...own } });
        }
        const outcome = outcomes.get(node) ?? { error: 'ECONNREFUSED' };
        visits.push({ atMs, to: node, ...outcome }, { atMs, to: entrance, ...outcome });
      }
      status = sketch.status?.[second] ?? status;
      statuses.push({
        isRollingOut: false,
        ...status,
        startMs: atMs,
        endMs: atMs,
        via: 'a',
        headline: '',
        verdict: status.verdict ?? (status.serving === 0 ? 'down' : 'up'),
      });
    }
  return { servers, balancer: 'balancer', episodes: sketches.map(episodeOf), visits, statuses };
}

function episodeOf(
  { command, exitCode = 0, states = {}, fault, revokesKey = false, refusal, ...sketch }: Sketch,
  index: number,
): PlayedEpisode {
  const lasting = (ms: number) => ({ startMs: index * 60_000, endMs: index * 60_000 + ms });
  const nodes = Object.entries(states).map(([name, state]) => ({ name, state }));
  const result = refusal ? undefined : (sketch.result ?? (exitCode === 0 ? 'succeeded' : 'failed'));
  return {
    ...lasting(59_000),
    via: 'balancer',
    revokesKey,
    ...(command && {
      command,
      output: { ...lasting(30_000), exitCode, result, nodes, message: refusal ?? '' },
    }),
    ...(fault && {
      fault: { ...lasting(fault[2] ?? 45_000), type: fault[0], nodes: [fault[1]], forMs: 45_000 },
    }),
  };
}
