import { describe, expect, test } from 'vitest';
import {
  address,
  aliveOf,
  bytes,
  codesIn,
  deadOf,
  drainGossip,
  endpoint,
  mappedAddress,
  noticesIn,
  packetsIn,
  quietEngineWith,
  suspectOf,
  versions,
} from './engine-under-test.js';

describe('an alive message about a new member', () => {
  test('adds it, notifies the Serf layer and is rebroadcast', () => {
    const engine = quietEngineWith([]);
    const alive = aliveOf('b', 2, { meta: bytes('m'), incarnation: 7 });

    const outputs = engine.receive(alive);

    const member = {
      name: 'b',
      address: address(2),
      port: 7946,
      endpoint: endpoint(2),
      meta: bytes('m'),
      incarnation: 7,
      state: 'alive',
      stateChangeMs: 0,
      versions,
    };
    expect(outputs).toEqual([{ type: 'joined', member }]);
    expect(engine.swim.member('b')).toEqual(member);
    expect(drainGossip(engine)).toContainEqual(alive);
  });

  test('is refused and counted when the list is full', () => {
    const engine = quietEngineWith(['b'], { memberLimit: 2 });

    expect(codesIn(engine.receive(aliveOf('c', 3)))).toEqual(['refused']);
    expect(engine.swim.memberCount).toBe(2);
    expect(engine.refusals).toEqual({ memberLimit: 1 });
  });

  test('is refused when the Serf layer refuses the member', () => {
    const aliveVerdict = ({ name }: { name: string }) => (name === 'c' ? 'not ours' : undefined);
    const engine = quietEngineWith(['b'], {}, { aliveVerdict });

    expect(engine.receive(aliveOf('c', 3))).toEqual([
      { type: 'report', code: 'refused', reason: 'veto', detail: 'c: not ours' },
    ]);
    expect(engine.swim.member('c')).toBeUndefined();
  });
});

describe('an alive message about a member at its address', () => {
  test('with no higher incarnation has no effect', () => {
    const engine = quietEngineWith(['b']);

    expect(engine.receive(aliveOf('b', 2, { meta: bytes('other') }))).toEqual([]);
    expect(engine.swim.member('b')?.meta).toHaveLength(0);
  });

  test('with a higher incarnation and different metadata is an update', () => {
    const engine = quietEngineWith(['b']);

    const outputs = engine.receive(aliveOf('b', 2, { meta: bytes('new'), incarnation: 2 }));

    expect(outputs).toEqual([{ type: 'updated', member: engine.swim.member('b') }]);
  });

  test('with only a higher incarnation causes no event', () => {
    const engine = quietEngineWith(['b']);

    expect(engine.receive(aliveOf('b', 2, { incarnation: 2 }))).toEqual([]);
    expect(engine.swim.member('b')?.incarnation).toBe(2);
  });

  test('keeps a suspect suspected unless the incarnation is higher', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(suspectOf('b', 1, 'c'));

    engine.receive(aliveOf('b', 2));
    expect(engine.swim.member('b')?.state).toBe('suspect');

    expect(noticesIn(engine.receive(aliveOf('b', 2, { incarnation: 2 })))).toEqual([]);
    expect(engine.swim.member('b')?.state).toBe('alive');
  });

  test('revives a dead member only with a higher incarnation', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 1, 'c'));

    expect(noticesIn(engine.receive(aliveOf('b', 2)))).toEqual([]);
    expect(engine.swim.member('b')?.state).toBe('dead');

    const outputs = engine.receive(aliveOf('b', 2, { incarnation: 2 }));
    expect(noticesIn(outputs)).toEqual([{ type: 'joined', member: engine.swim.member('b') }]);
  });
});

describe('an alive message with a different address', () => {
  test('is a conflict while the member is alive, even with a higher incarnation', () => {
    const engine = quietEngineWith(['b']);
    const existing = engine.swim.member('b');

    const outputs = engine.receive(aliveOf('b', 3, { incarnation: 9, meta: bytes('x') }));

    expect(outputs).toEqual([
      {
        type: 'conflict',
        existing,
        other: { name: 'b', address: address(3), port: 7946, meta: bytes('x') },
      },
      {
        type: 'report',
        code: 'conflict',
        node: 'b',
        existing: '10.0.0.2:7946',
        other: '10.0.0.3:7946',
        state: 'alive',
      },
    ]);
    expect(engine.swim.member('b')).toBe(existing);
  });

  test('is a conflict if only the port differs', () => {
    const engine = quietEngineWith(['b', 'c']);

    const outputs = engine.receive(aliveOf('b', 2, { port: 7947, incarnation: 9 }));

    expect(noticesIn(outputs).map(({ type }) => type)).toEqual(['conflict']);
  });

  test.each(['b', 'c'])('is applied to a member that %s has reported as gone', (from) => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 1, from));

    const outputs = engine.receive(aliveOf('b', 3, { incarnation: 2 }));

    expect(noticesIn(outputs)).toEqual([{ type: 'joined', member: engine.swim.member('b') }]);
    expect(engine.swim.member('b')?.endpoint).toEqual(endpoint(3));
  });

  test('is applied if the previous owner of the name dies soon afterward', () => {
    for (const [waitMs, state] of [
      [20_000, 'alive'],
      [40_000, 'dead'],
    ] as const) {
      const engine = quietEngineWith(['b', 'c'], { probeIntervalMs: 0 });
      engine.receive(aliveOf('b', 3, { incarnation: 2 }));

      engine.nowMs = waitMs;
      engine.receive(deadOf('b', 1, 'c'));

      expect(engine.swim.member('b')?.state).toBe(state);
    }
  });
});

describe('an alive message about this node', () => {
  test('that repeats its own data has no effect', () => {
    const engine = quietEngineWith(['b']);

    expect(engine.receive(aliveOf('self', 1))).toEqual([]);
    expect(engine.swim.local.incarnation).toBe(1);
  });

  test('with a higher incarnation is refuted with the next incarnation above it', () => {
    const engine = quietEngineWith(['b']);

    const outputs = engine.receive(aliveOf('self', 1, { incarnation: 50 }));

    expect(outputs).toEqual([
      { type: 'report', code: 'refuting', accusation: 'alive', from: '10.0.0.99:7946' },
    ]);
    expect(engine.swim.local.incarnation).toBe(51);
    expect(drainGossip(engine)).toContainEqual(aliveOf('self', 1, { incarnation: 51 }));
  });

  test('with different metadata or versions is refuted with this node’s own data', () => {
    const engine = quietEngineWith(['b'], {}, { nodeMeta: () => bytes('mine') });

    engine.receive(aliveOf('self', 1, { meta: bytes('theirs') }));
    engine.receive(
      aliveOf('self', 1, {
        incarnation: 2,
        meta: bytes('mine'),
        versions: { ...versions, delegateCurrent: 2 },
      }),
    );

    const refutation = aliveOf('self', 1, { incarnation: 3, meta: bytes('mine') });
    expect(drainGossip(engine)).toContainEqual(refutation);
  });

  test('of an earlier incarnation is ignored', () => {
    const engine = quietEngineWith(['b']);
    engine.receive(suspectOf('self', 4, 'b'));

    expect(engine.receive(aliveOf('self', 1, { incarnation: 4, meta: bytes('old') }))).toEqual([]);
  });

  test('is ignored after this node left', () => {
    const engine = quietEngineWith(['b']);
    engine.feed({ type: 'leave', token: 1, timeoutMs: 0 });

    expect(engine.receive(aliveOf('self', 1, { incarnation: 9 }))).toEqual([]);
    expect(engine.swim.local.state).toBe('left');
  });
});

describe('the two forms of an IPv4 address', () => {
  test('are the same address, and the latest form is kept', () => {
    const engine = quietEngineWith(['b']);

    const outputs = engine.receive(aliveOf('b', 2, { address: mappedAddress(2), incarnation: 2 }));

    expect(outputs).toEqual([]);
    expect(engine.swim.member('b')?.address).toEqual(mappedAddress(2));
    expect(engine.swim.member('b')?.endpoint).toEqual(endpoint(2));
  });

  test('of this node’s own address: the received form is used in the refutation', () => {
    const engine = quietEngineWith(['b']);

    engine.receive(aliveOf('self', 1, { address: mappedAddress(1) }));

    const refutation = aliveOf('self', 1, { address: mappedAddress(1), incarnation: 2 });
    expect(drainGossip(engine)).toContainEqual(refutation);
  });
});

describe('the reply to a stale alive message', () => {
  test('is sent to the address in the message, with the known incarnation', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 5, 'c'));

    const outputs = engine.receive(aliveOf('b', 2));

    expect(packetsIn(outputs)).toEqual([
      { to: endpoint(2), messages: [deadOf('b', 5, 'self')], checksum: true, probe: undefined },
    ]);
  });

  test('names the member itself if it left, and goes to its new address', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 5, 'b'));

    const outputs = engine.receive(aliveOf('b', 9));

    expect(packetsIn(outputs)).toMatchObject([
      { to: endpoint(9), messages: [deadOf('b', 5, 'b')] },
    ]);
  });

  test('is sent at most once a second per name', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(deadOf('b', 5, 'c'));

    const times = [0, 500, 999, 1_000].map((atMs) => {
      engine.nowMs = atMs;
      return packetsIn(engine.receive(aliveOf('b', 2))).length;
    });

    expect(times).toEqual([1, 0, 0, 1]);
  });

  test('is not sent about a live member', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(suspectOf('b', 1, 'c'));

    expect(packetsIn(engine.receive(aliveOf('b', 2)))).toEqual([]);
  });
});
