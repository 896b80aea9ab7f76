import { describe, expect, test } from 'vitest';
import {
  address,
  aliveOf,
  deadOf,
  drainGossip,
  engineWith,
  noticesIn,
  packetsIn,
  quietEngineWith,
  seeded,
  suspectOf,
} from './engine-under-test.js';

/* Known weaknesses of other implementations, numbered as in protocol/membership §25. */

const highest = 2 ** 32 - 1;

test('M5: a rival for this node’s own name is reported and not refuted', () => {
  const engine = quietEngineWith(['b']);

  const outputs = engine.receive(aliveOf('self', 7, { incarnation: 9 }));

  expect(noticesIn(outputs)).toMatchObject([
    { type: 'conflict', existing: { name: 'self' }, other: { address: address(7) } },
  ]);
  expect(engine.swim.local.incarnation).toBe(1);
});

test('M7: a refutation replaces the queued message about this node', () => {
  const engine = quietEngineWith(['b']);
  engine.receive(suspectOf('self', 1, 'b'));
  engine.receive(suspectOf('self', 2, 'b'));

  const own = drainGossip(engine).filter((message) => 'node' in message && message.node === 'self');
  expect(own).toEqual([aliveOf('self', 1, { incarnation: 3 })]);
});

describe('M8: the highest incarnation', () => {
  test.each([suspectOf('self', highest, 'b'), deadOf('self', highest, 'b')])(
    'in an accusation is invalid: %j',
    (accusation) => {
      const engine = quietEngineWith(['b']);

      engine.receive(accusation);

      expect(engine.swim.local).toMatchObject({ state: 'alive', incarnation: 1 });
      expect(engine.refusals).toEqual({ incarnation: 1 });
    },
  );
});

test.each([1, 2, 3, 4, 5])(
  'M12: each of two nodes is probed in every interval (seed %i)',
  (seed) => {
    const engine = engineWith(
      ['b'],
      { gossipIntervalMs: 0, pushPullIntervalMs: 0 },
      {},
      seeded(seed),
    );
    let probes = 0;
    for (let tick = 0; tick < 20; tick += 1) {
      const nextMs = Math.min(
        ...engine.alarms.flatMap(({ timer, atMs }) => (timer.type === 'probeTick' ? atMs : [])),
      );
      for (const { probe } of packetsIn(engine.runUntil(nextMs))) {
        if (probe === undefined) continue;
        probes += 1;
        engine.receive({ type: 'ack', sequence: probe, payload: undefined });
      }
    }

    expect(probes).toBe(20);
  },
);

test('M17: after it left, this node keeps its own entry', () => {
  const engine = quietEngineWith(['b']);
  engine.feed({ type: 'leave', token: 1, timeoutMs: 0 });

  engine.runUntil(200_000);

  expect(engine.swim.local.state).toBe('left');
  expect(engine.swim.member('self')).toBe(engine.swim.local);
});
