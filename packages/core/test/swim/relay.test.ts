import { describe, expect, test } from 'vitest';
import { profiles } from '../../src/swim/options.js';
import type { IndirectPing } from '../../src/wire/messages.js';
import {
  address,
  aliveOf,
  type Engine,
  endpoint,
  noLoops,
  packetsIn,
  quietEngineWith,
} from './engine-under-test.js';

const request: IndirectPing = {
  type: 'indirectPing',
  sequence: 77,
  target: address(3),
  port: 7946,
  node: 'c',
  nack: true,
  sourceAddress: address(2),
  sourcePort: 7946,
  sourceNode: 'b',
};

/** Creates a membership layer with its loops disabled and no queued gossip. */
function relayWith(options = {}, hooks = {}): Engine {
  const engine = quietEngineWith(['b', 'c'], { probeIntervalMs: 1_000, ...options }, hooks);
  const probe = { ...request, type: 'ping', node: '', sourceNode: '' } as const;
  while (engine.swim.queuedBroadcasts > 0) engine.receive(probe);
  return engine;
}

/** Feeds an indirect ping request and returns the sequence number of the relay's own ping. */
function relayed(engine: Engine, changes: Partial<IndirectPing> = {}): number {
  const [sent] = packetsIn(engine.receive({ ...request, ...changes }, endpoint(2)));
  const [ping] = sent?.messages ?? [];
  if (ping?.type !== 'ping') throw new Error('nothing was relayed');
  return ping.sequence;
}

describe('a node that is asked to ping another', () => {
  test('sends a ping with its own sequence number and address', () => {
    const engine = relayWith();

    const outputs = engine.receive(request, endpoint(2));

    const [sent] = packetsIn(outputs);
    expect(sent).toEqual({
      to: endpoint(3),
      checksum: true,
      probe: undefined,
      messages: [
        {
          type: 'ping',
          sequence: expect.any(Number),
          node: 'c',
          sourceAddress: address(1),
          sourcePort: 7946,
          sourceNode: 'self',
        },
      ],
    });
    expect(outputs.slice(1)).toMatchObject([
      { type: 'schedule', timer: { type: 'relayNack' }, atMs: 400 },
      { type: 'schedule', timer: { type: 'relayDeadline' }, atMs: 500 },
    ]);
  });

  test('forwards the ack without the payload, with the requester’s sequence number', () => {
    const engine = relayWith();
    const sequence = relayed(engine);

    const outputs = engine.receive({ type: 'ack', sequence, payload: Uint8Array.of(1) });

    expect(packetsIn(outputs)).toMatchObject([
      { to: endpoint(2), messages: [{ type: 'ack', sequence: 77, payload: undefined }] },
    ]);
    expect(packetsIn(engine.receive({ type: 'ack', sequence, payload: undefined }))).toEqual([]);
  });

  test('sends a nack if there is no ack, and still forwards a late one', () => {
    const engine = relayWith();
    const sequence = relayed(engine);

    engine.nowMs = 400;
    const nack = engine.feed({ type: 'timer', timer: { type: 'relayNack', sequence } });
    engine.nowMs = 450;
    const ack = engine.receive({ type: 'ack', sequence, payload: undefined });

    expect(packetsIn(nack)).toMatchObject([
      { to: endpoint(2), messages: [{ type: 'nack', sequence: 77 }] },
    ]);
    expect(packetsIn(ack)).toMatchObject([{ messages: [{ type: 'ack', sequence: 77 }] }]);
  });

  test('drops the request after the probe timeout', () => {
    const engine = relayWith();
    const sequence = relayed(engine, { nack: false });

    engine.nowMs = 500;
    expect(engine.feed({ type: 'timer', timer: { type: 'relayDeadline', sequence } })).toEqual([]);

    expect(engine.receive({ type: 'ack', sequence, payload: undefined })).toEqual([]);
  });

  test('sends no nack to a requester that does not want one', () => {
    const engine = relayWith();
    relayed(engine, { nack: false });

    expect(engine.alarms.map(({ timer }) => timer.type)).not.toContain('relayNack');
  });

  test("replies to the packet's sender if the request has no address", () => {
    const engine = relayWith();
    const sequence = relayed(engine, { sourceAddress: undefined, sourcePort: 0 });

    const outputs = engine.receive({ type: 'ack', sequence, payload: undefined });

    expect(packetsIn(outputs)[0]?.to).toEqual(endpoint(2));
  });

  test('uses its own port for a target without one', () => {
    const engine = relayWith();

    expect(packetsIn(engine.receive({ ...request, port: 0 }))[0]?.to).toEqual(endpoint(3));
  });
});

test.each([
  ['lan', 400],
  ['wan', 1_600],
  ['local', 200],
] as const)('in the %s profile sends the nack after %i ms', (profile, atMs) => {
  const engine = relayWith({ ...profiles[profile], ...noLoops });
  relayed(engine);

  const alarm = engine.alarms.find(({ timer }) => timer.type === 'relayNack');
  expect(alarm?.atMs).toBeCloseTo(atMs, 6);
});

test('sends a nack that is due at the same time as the deadline', () => {
  const engine = relayWith({ ...profiles.local, ...noLoops });
  const sequence = relayed(engine);
  engine.nowMs = 200;

  const outputs = engine.feed({ type: 'timer', timer: { type: 'relayDeadline', sequence } });

  expect(packetsIn(outputs)).toMatchObject([{ messages: [{ type: 'nack', sequence: 77 }] }]);
  expect(engine.feed({ type: 'timer', timer: { type: 'relayNack', sequence } })).toEqual([]);
});

test('refuses and counts requests above the limit', () => {
  const engine = relayWith();
  for (let count = 0; count < 4_100; count += 1) engine.receive(request, endpoint(2));

  expect(engine.refusals).toEqual({ relayLimit: 4 });
});

describe('with a list of allowed networks', () => {
  const options = { allowedNetworks: ['10.0.0.0/24'] };

  test('sends nothing to a target or a requester outside them', () => {
    const engine = relayWith(options);
    const outside = Uint8Array.of(192, 0, 2, 1);

    expect(packetsIn(engine.receive({ ...request, target: outside }))).toEqual([]);
    expect(packetsIn(engine.receive({ ...request, sourceAddress: outside }))).toEqual([]);
    expect(engine.refusals).toEqual({ network: 2 });
  });
});

test.each([new Uint8Array(5), new Uint8Array(4)])('a target of %j is refused', (target) => {
  const engine = relayWith();
  engine.receive(aliveOf('d', 4));

  expect(packetsIn(engine.receive({ ...request, target }))).toEqual([]);
  expect(engine.refusals).toEqual({ address: 1 });
});
