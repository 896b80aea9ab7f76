import { describe, expect, test } from 'vitest';
import { codesIn, engineWith, quietEngineWith, suspectOf } from './engine-under-test.js';

describe('after a stall of the process', () => {
  test('a probe ends without a result, and the health score gets worse', () => {
    const engine = quietEngineWith(['b']);
    engine.runUntil(engine.alarms[0]?.atMs ?? 0);

    const outputs = engine.stallUntil(engine.nowMs + 5_000);

    expect(codesIn(outputs)).toEqual(['stalled']);
    expect(engine.swim.member('b')?.state).toBe('alive');
    expect(engine.swim.healthScore).toBe(1);
  });

  test('running suspicions are extended by the delay, once', () => {
    const engine = engineWith(['b', 'c', 'd'], { indirectChecks: 0 });
    engine.runUntil(100);
    engine.receive(suspectOf('b', 1, 'self'));

    const outputs = engine.stallUntil(60_100);

    const report = outputs.find(({ type }) => type === 'report');
    if (report?.type !== 'report' || report.code !== 'stalled') throw new Error('no stall');
    engine.runUntil(24_099 + report.lateMs);
    expect(engine.swim.member('b')?.state).toBe('suspect');
    engine.runUntil(24_100 + report.lateMs);
    expect(engine.swim.member('b')?.state).toBe('dead');
  });

  test('a suspicion whose own timer comes first is extended too', () => {
    const engine = quietEngineWith(['b', 'c', 'd'], { probeIntervalMs: 1_000 });
    engine.receive(suspectOf('b', 1, 'c'));
    engine.nowMs = 40_000;
    const timer = { type: 'suspicion', node: 'b', dueMs: 4_000 } as const;

    const outputs = engine.feed({ type: 'timer', timer });

    expect(outputs).toEqual([
      { type: 'schedule', timer: { ...timer, dueMs: 44_000 }, atMs: 44_000 },
      { type: 'report', code: 'stalled', lateMs: 36_000 },
    ]);
  });

  test('that is shorter than the probe timeout, nothing changes', () => {
    const engine = quietEngineWith(['b']);
    engine.runUntil(engine.alarms[0]?.atMs ?? 0);

    expect(codesIn(engine.stallUntil(engine.nowMs + 900))).not.toContain('stalled');
  });
});
