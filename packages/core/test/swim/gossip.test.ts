import { describe, expect, test } from 'vitest';
import type { SwimOutput } from '../../src/swim/output.js';
import {
  aliveOf,
  bytes,
  deadOf,
  engineWith,
  packetsIn,
  seeded,
  versions,
} from './engine-under-test.js';

const gossipOnly = { probeIntervalMs: 0, pushPullIntervalMs: 0 } as const;

/** Returns the size of a packet, including the compound framing. */
function packetBytes(output: SwimOutput): number {
  if (output.type !== 'packet') return 0;
  const lengths = output.parts.reduce((sum, part) => sum + part.length, 0);
  return output.parts.length === 1 ? lengths : 2 + lengths + 2 * output.parts.length;
}

describe('a gossip round', () => {
  test('sends the queued messages to the configured number of members', () => {
    const engine = engineWith(['b', 'c', 'd', 'e'], gossipOnly);

    const sent = packetsIn(engine.runUntil(200));

    expect(sent).toHaveLength(3);
    expect(new Set(sent.map(({ to }) => to.host)).size).toBe(3);
    for (const { messages, checksum } of sent) {
      expect(messages).toContainEqual(aliveOf('c', 3));
      expect(checksum).toBe(true);
    }
  });

  test('stops when the queue is empty, after each message has reached its retransmit limit', () => {
    const engine = engineWith(['b'], gossipOnly);

    const sent = packetsIn(engine.runUntil(10_000));

    // With two members, each message is sent four times.
    expect(sent).toHaveLength(4);
    for (const { messages } of sent) expect(messages).toHaveLength(2);
    expect(engine.swim.queuedBroadcasts).toBe(0);
  });

  test('reaches each member of a small cluster once before any member twice', () => {
    const names = ['b', 'c', 'd', 'e', 'f', 'g', 'h', 'i'];
    for (let seed = 0; seed < 20; seed += 1) {
      const engine = engineWith(names, gossipOnly, {}, seeded(seed));
      engine.runUntil(60_000);
      engine.receive(aliveOf('b', 2, { incarnation: 2, meta: bytes('new') }));

      const news = packetsIn(engine.runUntil(120_000)).map(({ to }) => to.host);

      expect(news).toHaveLength(names.length);
      expect(new Set(news).size).toBe(names.length);
    }
  });

  test('continues when the most recent receiver is no longer in the list', () => {
    const engine = engineWith(['b', 'c'], gossipOnly);
    engine.runUntil(10_000);
    engine.receive(deadOf('b', 1, 'b'));
    engine.runUntil(20_000);
    engine.receive(aliveOf('d', 4));

    const hosts = packetsIn(engine.runUntil(30_000)).map(({ to }) => to.host);

    expect(new Set(hosts)).toEqual(new Set(['10.0.0.3', '10.0.0.4']));
    expect(hosts).toHaveLength(4);
  });

  test('does not search a long list for the few dead members', () => {
    let draws = 0;
    const random = seeded(1);
    const names = Array.from({ length: 200 }, (_, index) => `member-${index}`);
    const engine = engineWith(names, { ...gossipOnly, retransmitMult: 20 }, {}, () => {
      draws += 1;
      return random();
    });
    engine.receive(deadOf('member-7', 1, 'member-7'));
    draws = 0;

    // Fifty rounds, each to three live members.
    const sent = packetsIn(engine.runUntil(10_000));

    expect(sent).toHaveLength(150);
    expect(draws).toBeLessThan(500);
  });

  test('reaches dead members for a while, so that they can refute, and never those that left', () => {
    const engine = engineWith(['dead', 'left'], { ...gossipOnly, retransmitMult: 1_000 });
    engine.receive(deadOf('dead', 1, 'x'));
    engine.receive(deadOf('left', 1, 'left'));

    const hosts = (untilMs: number) =>
      new Set(packetsIn(engine.runUntil(untilMs)).map(({ to }) => to.host));

    expect([...hosts(30_000)]).toEqual(['10.0.0.2']);
    expect([...hosts(60_000)]).toEqual([]);
  });

  test('reaches live members first, and at most one dead member', () => {
    const dead = Array.from({ length: 20 }, (_, index) => `dead-${index}`);
    const engine = engineWith(['b', 'c', 'd', 'e', ...dead], {
      ...gossipOnly,
      retransmitMult: 100,
    });
    for (const name of dead) engine.receive(deadOf(name, 1, 'x'));

    const sent = packetsIn(engine.runUntil(200));

    const living = new Set(['10.0.0.2', '10.0.0.3', '10.0.0.4', '10.0.0.5']);
    expect(sent.map(({ to }) => living.has(to.host))).toEqual([true, true, true, false]);
  });

  test('omits the checksum for a member that does not support it', () => {
    const engine = engineWith([], gossipOnly);
    engine.receive(aliveOf('old', 2, { versions: { ...versions, protocolMax: 4 } }));

    expect(packetsIn(engine.runUntil(200)).map(({ checksum }) => checksum)).toContain(false);
  });

  test('has a fixed schedule with a random start', () => {
    const firstTicks = new Set<number>();
    for (let seed = 0; seed < 20; seed += 1) {
      const engine = engineWith([], gossipOnly, {}, seeded(seed));
      firstTicks.add(Math.floor((engine.alarms[0]?.atMs ?? 0) / 50));
    }

    expect([...firstTicks].sort()).toEqual([0, 1, 2, 3]);
  });

  test.each([{ gossipIntervalMs: 0 }, { gossipNodes: 0 }])('never happens with %j', (off) => {
    expect(engineWith(['b'], { ...gossipOnly, ...off }).alarms).toEqual([]);
  });
});

describe('a node that is alone', () => {
  test('sends nothing, and its first peer gets all queued messages', () => {
    let asked = 0;
    const broadcasts = () => {
      asked += 1;
      return [];
    };
    const engine = engineWith([], gossipOnly, { broadcasts });

    expect(packetsIn(engine.runUntil(60_000))).toEqual([]);
    expect(asked).toBe(0);

    engine.receive(aliveOf('b', 2));
    const sent = packetsIn(engine.runUntil(70_000));
    expect(sent).toHaveLength(4);
    expect(sent[0]?.messages).toContainEqual(aliveOf('self', 1));
  });
});

describe('Serf messages', () => {
  test('follow those of the membership layer, with their type byte', () => {
    let queued = [bytes('event')];
    const broadcasts = () => queued.splice(0);
    const engine = engineWith(['b'], gossipOnly, { broadcasts });

    const [first] = packetsIn(engine.runUntil(200));
    queued = [bytes('later')];

    expect(first?.messages.at(-1)).toEqual({ type: 'user', body: bytes('event') });
    expect(first?.messages[0]?.type).toBe('alive');
  });

  test('are requested for the free space, with their type byte in the overhead', () => {
    const asked: [number, number][] = [];
    const broadcasts = (overheadBytes: number, limitBytes: number) => {
      asked.push([overheadBytes, limitBytes]);
      return [];
    };
    const engine = engineWith(['b'], { ...gossipOnly, packetOverheadBytes: 29 }, { broadcasts });
    engine.runUntil(10_000);

    expect(asked[0]?.[0]).toBe(3);
    expect(asked.at(-1)).toEqual([3, 1_232 - 29 - 2]);
  });

  test('are split across packets if there are too many for one compound', () => {
    let queued = Array.from({ length: 270 }, () => bytes('x'));
    const broadcasts = () => queued.splice(0);
    const engine = engineWith(['b'], gossipOnly, { broadcasts });

    const outputs = engine.runUntil(200);
    queued = [];

    const counts = outputs.flatMap((output) =>
      output.type === 'packet' ? output.parts.length : [],
    );
    expect(Math.max(...counts)).toBe(255);
    expect(counts.reduce((sum, count) => sum + count)).toBeGreaterThanOrEqual(272);
  });

  test('that exceed the free space cause an error', () => {
    const broadcasts = (_: number, limitBytes: number) => [new Uint8Array(limitBytes)];
    const engine = engineWith(['b'], gossipOnly, { broadcasts });

    expect(() => engine.runUntil(200)).toThrow('by 3 bytes');
  });
});

test('gossip between a hundred members fills its packets well', () => {
  const names = Array.from({ length: 100 }, (_, index) => `member-${index}`);
  const engine = engineWith(names, gossipOnly);

  const [first] = engine.runUntil(200).filter(({ type }) => type === 'packet');

  expect(first && packetBytes(first)).toBeGreaterThan(1_100);
});
