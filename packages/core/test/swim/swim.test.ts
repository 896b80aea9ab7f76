import { describe, expect, test } from 'vitest';
import { decodeMessage } from '../../src/wire/message-codec.js';
import {
  address,
  aliveOf,
  bytes,
  codesIn,
  deadOf,
  Engine,
  endpoint,
  noLoops,
  packetsIn,
  quietEngineWith,
  suspectOf,
  versions,
} from './engine-under-test.js';

describe('startup', () => {
  test('registers this node, reports it and starts the loops', () => {
    const engine = new Engine({}, { nodeMeta: () => bytes('meta') }, () => 0.5);

    const outputs = engine.feed({ type: 'start' });

    expect(outputs).toEqual([
      {
        type: 'joined',
        member: {
          name: 'self',
          address: address(1),
          port: 7946,
          endpoint: endpoint(1),
          meta: bytes('meta'),
          incarnation: 1,
          state: 'alive',
          stateChangeMs: 0,
          versions,
        },
      },
      { type: 'schedule', timer: { type: 'probeTick' }, atMs: 500 },
      { type: 'schedule', timer: { type: 'pushPullTick', dueMs: 15_000 }, atMs: 15_000 },
      { type: 'schedule', timer: { type: 'gossipTick' }, atMs: 100 },
    ]);
    expect(engine.swim.queuedBroadcasts).toBe(1);
  });

  test('is the first input and happens once', () => {
    const engine = new Engine();

    expect(() => engine.receive(aliveOf('b', 2))).toThrow('before "start"');
    expect(() => engine.swim.local).toThrow('has not been started');
    engine.feed({ type: 'start' });
    expect(() => engine.feed({ type: 'start' })).toThrow('already');
  });

  test.each([
    [Uint8Array.of(8, 8, 8, 8), 0, true],
    [Uint8Array.of(8, 8, 8, 8), 29, false],
    [Uint8Array.of(10, 0, 0, 1), 0, false],
    [Uint8Array.of(172, 31, 0, 1), 0, false],
    [Uint8Array.of(172, 32, 0, 1), 0, true],
    [Uint8Array.of(0x2a, 1, 0xd, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1), 0, true],
    [Uint8Array.of(0xfd, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1), 0, false],
    [Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 192, 168, 0, 1), 0, false],
  ])('at %j with an overhead of %i warns about missing encryption: %s', (own, overhead, warns) => {
    const engine = new Engine({ address: own, packetOverheadBytes: overhead });

    expect(codesIn(engine.feed({ type: 'start' }))).toEqual(
      warns ? ['publicWithoutEncryption'] : [],
    );
  });
});

describe('reads', () => {
  test('return the members, all entries, and their counts', () => {
    const engine = quietEngineWith(['b', 'c', 'd']);
    engine.receive(suspectOf('b', 1, 'x'));
    engine.receive(deadOf('c', 1, 'x'));
    engine.receive(deadOf('d', 1, 'd'));
    const { swim } = engine;

    expect(
      swim
        .members()
        .map(({ name }) => name)
        .sort(),
    ).toEqual(['b', 'self']);
    expect(swim.allMembers()).toHaveLength(4);
    expect([swim.memberCount, swim.aliveCount]).toEqual([4, 2]);
    expect(swim.member('nobody')).toBeUndefined();
    expect(swim.local.name).toBe('self');
  });

  test('return objects that do not change', () => {
    const engine = quietEngineWith(['b']);
    const before = engine.swim.member('b');

    engine.receive(deadOf('b', 3, 'x'));

    expect(before).toMatchObject({ state: 'alive', incarnation: 1 });
  });
});

describe('Serf messages', () => {
  test('are sent directly to a node, alone in their packet', () => {
    const engine = quietEngineWith(['b']);

    const outputs = engine.feed({
      type: 'sendUser',
      to: endpoint(2),
      node: 'b',
      body: bytes('x'),
    });

    expect(outputs).toEqual([
      {
        type: 'packet',
        to: endpoint(2),
        parts: [Uint8Array.of(8, 0x78)],
        checksum: true,
        probe: undefined,
      },
    ]);
  });

  test('that are too large for a datagram are rejected', () => {
    const engine = quietEngineWith(['b']);
    const body = new Uint8Array(65_502);

    const outputs = engine.feed({ type: 'sendUser', to: endpoint(2), node: 'b', body });

    expect(packetsIn(outputs)).toEqual([]);
    expect(engine.refusals).toEqual({ tooLong: 1 });
  });
});

describe('new messages for several members', () => {
  test('only include alive messages, because a suspect needs time to refute', () => {
    const engine = quietEngineWith(['b', 'c']);
    engine.receive(suspectOf('b', 1, 'c'));

    const fresh = engine.swim.freshAlive().map(({ message }) => decodeMessage(message));

    expect(fresh).toMatchObject([
      { type: 'alive', node: 'self' },
      { type: 'alive', node: 'c' },
    ]);
  });

  test('are sent to all of them in the same packet, and no longer count as new', () => {
    const engine = quietEngineWith(['b', 'c']);
    const to = engine.swim.members().filter(({ name }) => name !== 'self');
    const alive = engine.swim.freshAlive();

    const outputs = engine.feed({ type: 'spread', to, alive, bodies: [bytes('x')] });

    const parts = [...alive.map(({ message }) => message), Uint8Array.of(8, 0x78)];
    expect(outputs).toEqual(
      to.map(({ endpoint: at }) => ({
        type: 'packet',
        to: at,
        parts,
        checksum: true,
        probe: undefined,
      })),
    );
    expect(engine.swim.freshAlive()).toEqual([]);
  });

  test('are skipped while there are many, because those come from a push/pull', () => {
    const names = Array.from({ length: 100 }, (_, index) => `m${index}`);

    expect(quietEngineWith(names).swim.freshAlive()).toEqual([]);
  });
});

test('membership messages are refused on a stream', () => {
  const engine = quietEngineWith(['b']);
  const message = deadOf('b', 1, 'x');

  engine.feed({ type: 'message', message, from: endpoint(2), via: 'stream' });

  expect(engine.swim.member('b')?.state).toBe('alive');
  expect(engine.refusals).toEqual({ streamMessage: 1 });
});

describe('a changed packet overhead', () => {
  test('drops messages that no longer fit, and is counted from then on', () => {
    const engine = quietEngineWith([], { packetBudgetBytes: 700 });
    engine.receive(aliveOf('b', 2, { meta: new Uint8Array(500) }));
    expect(engine.swim.queuedBroadcasts).toBe(2);

    engine.feed({ type: 'packetOverhead', bytes: 200 });

    expect(engine.swim.queuedBroadcasts).toBe(1);
    expect(engine.swim.droppedBroadcasts).toBe(1);
    engine.receive(aliveOf('c', 3, { meta: new Uint8Array(500) }));
    expect(engine.refusals).toEqual({ tooLong: 1 });
  });
});

describe('two members at one address', () => {
  test('are reported together, and neither is suspected', () => {
    const engine = quietEngineWith(['b'], { probeIntervalMs: 0 });

    const outputs = engine.receive(aliveOf('c', 2));

    expect(outputs.filter(({ type }) => type === 'report')).toEqual([
      {
        type: 'report',
        code: 'sharedAddress',
        first: 'b',
        second: 'c',
        address: '10.0.0.2:7946',
      },
    ]);
    expect(engine.swim.members().every(({ state }) => state === 'alive')).toBe(true);
  });

  test('are not reported if one of them is dead', () => {
    const engine = quietEngineWith(['b']);
    engine.receive(deadOf('b', 1, 'x'));

    expect(codesIn(engine.receive(aliveOf('c', 2)))).toEqual([]);
  });
});

test('an input without outputs does not allocate a list', () => {
  const engine = quietEngineWith(['b']);
  const stale = aliveOf('b', 2);

  expect(engine.receive(stale)).toBe(engine.receive(stale));
});

test('stale timers have no effect', () => {
  const engine = quietEngineWith(['b'], { ...noLoops, probeIntervalMs: 0 });
  const sequence = 12;
  const timers = [
    { type: 'probeTimeout', sequence },
    { type: 'probeDeadline', sequence },
    { type: 'relayNack', sequence },
    { type: 'relayDeadline', sequence },
    { type: 'pingTimeout', sequence },
    { type: 'suspicion', node: 'b', dueMs: 0 },
    { type: 'broadcastWait', token: 1 },
  ] as const;

  for (const timer of timers) expect(engine.feed({ type: 'timer', timer })).toEqual([]);
});
