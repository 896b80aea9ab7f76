import { describe, expect, test } from 'vitest';
import {
  aliveOf,
  codesIn,
  deadOf,
  drainGossip,
  quietEngineWith,
  suspectOf,
} from './engine-under-test.js';

const noProbes = { probeIntervalMs: 1_000, indirectChecks: 0 };

describe('a suspicion', () => {
  test('makes a member suspect, is rebroadcast and schedules a timer', () => {
    const engine = quietEngineWith(['b', 'c', 'd']);

    const outputs = engine.receive(suspectOf('b', 3, 'c'));

    expect(outputs).toEqual([
      {
        type: 'schedule',
        timer: { type: 'suspicion', node: 'b', dueMs: 4_000 },
        atMs: 4_000,
      },
      { type: 'report', code: 'suspecting', node: 'b', reason: 'c' },
    ]);
    expect(engine.swim.member('b')).toMatchObject({ state: 'suspect', incarnation: 3 });
    expect(drainGossip(engine)).toContainEqual(suspectOf('b', 3, 'c'));
  });

  test('of an unknown member or an earlier incarnation has no effect', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(aliveOf('b', 2, { incarnation: 4 }));

    expect(engine.receive(suspectOf('nobody', 1, 'c'))).toEqual([]);
    expect(engine.receive(suspectOf('b', 3, 'c'))).toEqual([]);
  });

  test('of a member that is dead or left has no effect', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 1, 'c'));

    expect(engine.receive(suspectOf('b', 9, 'c'))).toEqual([]);
    expect(engine.swim.member('b')).toMatchObject({ state: 'dead', incarnation: 1 });
  });

  test('of this node is refuted with a higher incarnation', () => {
    const engine = quietEngineWith(['b']);

    const outputs = engine.receive(suspectOf('self', 1, 'b'));

    expect(outputs).toEqual([
      { type: 'report', code: 'refuting', accusation: 'suspect', from: 'b' },
    ]);
    expect(engine.swim.local).toMatchObject({ state: 'alive', incarnation: 2 });
    expect(engine.swim.healthScore).toBe(1);
    expect(drainGossip(engine)).toContainEqual(aliveOf('self', 1, { incarnation: 2 }));
  });

  test('of an earlier incarnation of this node is ignored', () => {
    const engine = quietEngineWith(['b']);
    engine.receive(suspectOf('self', 50, 'b'));
    expect(engine.swim.local.incarnation).toBe(51);

    expect(engine.receive(suspectOf('self', 50, 'b'))).toEqual([]);
  });
});

describe('confirmations', () => {
  test('from other members shorten the suspicion and are rebroadcast, up to the required number', () => {
    const engine = quietEngineWith(['b', 'c', 'd'], noProbes);
    engine.receive(suspectOf('b', 1, 'c'));

    engine.nowMs = 1_000;
    engine.receive(suspectOf('b', 1, 'd'));
    engine.nowMs = 2_000;
    const third = engine.receive(suspectOf('b', 1, 'e'));
    const fourth = engine.receive(suspectOf('b', 1, 'f'));

    expect(third).toMatchObject([{ type: 'schedule', atMs: 4_000 }]);
    expect(fourth).toEqual([]);
    expect(drainGossip(engine)).toContainEqual(suspectOf('b', 1, 'e'));
  });

  test('from the same accuser count only once', () => {
    const engine = quietEngineWith(['b', 'c', 'd']);
    engine.receive(suspectOf('b', 1, 'c'));

    expect(engine.receive(suspectOf('b', 1, 'c'))).toEqual([]);
  });

  test('that arrive after the shortened timeout expire the suspicion immediately', () => {
    const engine = quietEngineWith(['b', 'c', 'd', 'e'], noProbes);
    engine.receive(suspectOf('b', 1, 'c'));
    engine.nowMs = 20_000;

    const outputs = engine.receive(suspectOf('b', 1, 'd'));

    expect(outputs).toEqual([
      { type: 'report', code: 'markedDead', node: 'b', confirmations: 1 },
      { type: 'departed', member: engine.swim.member('b') },
    ]);
  });
});

describe('the expiry of a suspicion', () => {
  // As measured with Serf agents: four members, LAN timing.
  test.each([
    [['self'], 24_000],
    [['self', 'c'], 11_381],
    [['self', 'c', 'd'], 4_000],
  ])('by %j comes after %i ms', (accusers, endMs) => {
    const engine = quietEngineWith(['b', 'c', 'd'], noProbes);
    for (const from of accusers) engine.receive(suspectOf('b', 1, from));

    engine.runUntil(endMs - 1);
    expect(engine.swim.member('b')?.state).toBe('suspect');
    engine.runUntil(endMs);
    expect(engine.swim.member('b')?.state).toBe('dead');
  });

  test('comes after several push/pulls with the suspect if there are few confirmations', () => {
    const engine = quietEngineWith(['b', 'c', 'd'], noProbes);
    engine.receive(suspectOf('b', 1, 'self'));

    const outputs = engine.runUntil(30_000);

    const asked = outputs.filter((output) => output.type === 'pushPull' && output.node === 'b');
    expect(asked).toHaveLength(5);
  });

  test('declares the suspect dead, with this node as the accuser', () => {
    const engine = quietEngineWith(['b', 'c'], noProbes);
    engine.receive(suspectOf('b', 2, 'c'));
    engine.nowMs = 4_000;

    const outputs = engine.feed({
      type: 'timer',
      timer: { type: 'suspicion', node: 'b', dueMs: 4_000 },
    });

    expect(outputs).toEqual([
      { type: 'report', code: 'markedDead', node: 'b', confirmations: 0 },
      { type: 'departed', member: engine.swim.member('b') },
    ]);
    expect(engine.swim.member('b')).toMatchObject({ state: 'dead', incarnation: 2 });
    expect(drainGossip(engine)).toContainEqual(deadOf('b', 2, 'self'));
  });

  test('has no effect after a refutation, nor on the next suspicion', () => {
    const engine = quietEngineWith(['b', 'c'], noProbes);
    engine.receive(suspectOf('b', 1, 'c'));
    engine.receive(aliveOf('b', 2, { incarnation: 2 }));
    const late = { type: 'suspicion', node: 'b', dueMs: 4_000 } as const;
    engine.nowMs = 4_000;

    expect(engine.feed({ type: 'timer', timer: late })).toEqual([]);
    engine.receive(suspectOf('b', 2, 'c'));
    expect(engine.feed({ type: 'timer', timer: late })).toEqual([]);
    expect(engine.swim.member('b')?.state).toBe('suspect');
  });

  test('is not triggered by a timer from before a confirmation', () => {
    const engine = quietEngineWith(['b', 'c', 'd'], noProbes);
    engine.receive(suspectOf('b', 1, 'c'));
    engine.nowMs = 1_000;
    engine.receive(suspectOf('b', 1, 'd'));
    engine.nowMs = 4_000;
    const early = { type: 'suspicion', node: 'b', dueMs: 4_000 } as const;

    expect(engine.feed({ type: 'timer', timer: early })).toEqual([]);
  });
});

describe('a dead message', () => {
  test('is applied, rebroadcast and reported to the Serf layer', () => {
    const engine = quietEngineWith(['b', 'c']);

    const outputs = engine.receive(deadOf('b', 4, 'c'));

    expect(outputs).toEqual([{ type: 'departed', member: engine.swim.member('b') }]);
    expect(engine.swim.member('b')).toMatchObject({ state: 'dead', incarnation: 4 });
    expect(drainGossip(engine)).toContainEqual(deadOf('b', 4, 'c'));
  });

  test('means that the member left if it sent the message itself', () => {
    const engine = quietEngineWith(['b', 'c']);

    engine.receive(deadOf('b', 1, 'b'));

    expect(engine.swim.member('b')?.state).toBe('left');
    expect(engine.swim.aliveCount).toBe(2);
    expect(engine.swim.memberCount).toBe(3);
  });

  test('does not change a dead member into one that left, or the reverse', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 1, 'c'));
    engine.receive(deadOf('c', 1, 'c'));

    expect(engine.receive(deadOf('b', 2, 'b'))).toEqual([]);
    expect(engine.receive(deadOf('c', 2, 'b'))).toEqual([]);
    expect(engine.swim.member('b')?.state).toBe('dead');
    expect(engine.swim.member('c')?.state).toBe('left');
  });

  test('cancels a running suspicion', () => {
    const engine = quietEngineWith(['b', 'c'], noProbes);
    engine.receive(suspectOf('b', 1, 'c'));
    engine.receive(deadOf('b', 1, 'c'));

    engine.nowMs = 4_000;
    const timer = { type: 'suspicion', node: 'b', dueMs: 4_000 } as const;
    expect(engine.feed({ type: 'timer', timer })).toEqual([]);
  });

  test.each(['b', 'self'])(
    'about this node, from %s, is refuted unless the node is leaving',
    (from) => {
      const engine = quietEngineWith(['b']);

      expect(codesIn(engine.receive(deadOf('self', 50, from)))).toContain('refuting');
      expect(engine.swim.local).toMatchObject({ state: 'alive', incarnation: 51 });
    },
  );

  test('about this node is counted once for each incarnation, even if it is outdated', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(suspectOf('self', 1, 'b'));

    for (const from of ['b', 'c']) engine.receive(deadOf('self', 1, from));
    expect(engine.swim.metrics.total('declared_failed')).toBe(1);

    engine.receive(deadOf('self', 2, 'b'));
    engine.receive(deadOf('self', 9, 'self'));
    expect(engine.swim.metrics.total('declared_failed')).toBe(2);
  });
});
