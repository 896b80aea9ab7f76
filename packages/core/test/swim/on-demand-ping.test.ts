import { describe, expect, test } from 'vitest';
import {
  type Engine,
  endpoint,
  noticesIn,
  packetsIn,
  quietEngineWith,
} from './engine-under-test.js';

describe('a ping for the Serf layer', () => {
  const ping = { type: 'ping', token: 3, node: 'b', to: endpoint(2) } as const;
  const sequenceIn = (outputs: ReturnType<Engine['feed']>) => {
    const [message] = packetsIn(outputs)[0]?.messages ?? [];
    return message?.type === 'ping' ? message.sequence : Number.NaN;
  };

  test('reports the round-trip time', () => {
    const engine = quietEngineWith(['b']);
    const sequence = sequenceIn(engine.feed(ping));
    engine.nowMs = 17;

    expect(engine.receive({ type: 'ack', sequence, payload: undefined })).toEqual([
      { type: 'pingResult', token: 3, rttMs: 17 },
    ]);
  });

  test('reports no round-trip time on timeout, and ignores a late ack', () => {
    const engine = quietEngineWith(['b']);
    const sequence = sequenceIn(engine.feed(ping));
    engine.nowMs = 500;

    expect(engine.feed({ type: 'timer', timer: { type: 'pingTimeout', sequence } })).toEqual([
      { type: 'pingResult', token: 3, rttMs: undefined },
    ]);
    expect(engine.receive({ type: 'ack', sequence, payload: undefined })).toEqual([]);
    expect(engine.swim.member('b')?.state).toBe('alive');
  });

  test('falls back to a stream on request, and counts contact there as an ack', () => {
    const engine = quietEngineWith(['b']);
    const sequence = sequenceIn(engine.feed({ ...ping, stream: true }));
    engine.nowMs = 500;
    const timeout = { type: 'timer', timer: { type: 'pingTimeout', sequence } } as const;

    expect(engine.feed(timeout)).toMatchObject([
      { type: 'streamProbe', to: endpoint(2), ping: { node: 'b', sequence }, deadlineMs: 1_000 },
      { type: 'schedule', atMs: 1_000 },
    ]);
    engine.nowMs = 600;
    expect(engine.feed({ type: 'streamProbeResult', sequence, contact: true })).toEqual([
      { type: 'pingResult', token: 3, rttMs: 600 },
    ]);
    expect(engine.feed(timeout)).toEqual([]);
  });

  test('reports no round-trip time if the stream also fails', () => {
    const engine = quietEngineWith(['b']);
    const sequence = sequenceIn(engine.feed({ ...ping, stream: true }));
    const timeout = { type: 'timer', timer: { type: 'pingTimeout', sequence } } as const;
    engine.nowMs = 500;
    engine.feed(timeout);

    engine.nowMs = 1_000;

    expect(engine.feed(timeout)).toEqual([{ type: 'pingResult', token: 3, rttMs: undefined }]);
  });

  test('that loops back to its sender counts as unanswered', () => {
    const engine = quietEngineWith(['b']);
    const [sent] =
      packetsIn(engine.feed({ ...ping, node: engine.swim.local.name }))[0]?.messages ?? [];
    if (sent?.type !== 'ping') throw new Error('no ping');

    expect(engine.receive(sent)).toEqual([{ type: 'pingResult', token: 3, rttMs: undefined }]);
  });

  test('is rejected, but still gets a result, when too many are in flight', () => {
    const engine = quietEngineWith(['b']);
    for (let count = 0; count < 1_024; count += 1) engine.feed(ping);

    expect(noticesIn(engine.feed(ping))).toEqual([
      { type: 'pingResult', token: 3, rttMs: undefined },
    ]);
    expect(engine.refusals).toEqual({ pingLimit: 1 });
  });
});
