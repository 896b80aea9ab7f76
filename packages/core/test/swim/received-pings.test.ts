import { describe, expect, test } from 'vitest';
import type { Ping } from '../../src/wire/messages.js';
import {
  address,
  aliveOf,
  bytes,
  codesIn,
  deadOf,
  type Engine,
  endpoint,
  mappedAddress,
  packetsIn,
  quietEngineWith,
  versions,
} from './engine-under-test.js';

const ping: Ping = {
  type: 'ping',
  sequence: 42,
  node: 'self',
  sourceAddress: address(2),
  sourcePort: 7946,
  sourceNode: 'b',
};

function withoutGossip(engine: Engine): Engine {
  while (engine.swim.queuedBroadcasts > 0) engine.receive(ping);
  return engine;
}

describe('a ping', () => {
  test('is acked with the payload of the Serf layer', () => {
    const engine = withoutGossip(quietEngineWith(['b'], {}, { ackPayload: () => bytes('here') }));

    expect(packetsIn(engine.receive(ping))).toEqual([
      {
        to: endpoint(2),
        messages: [{ type: 'ack', sequence: 42, payload: bytes('here') }],
        checksum: true,
        probe: undefined,
      },
    ]);
  });

  test('without a node name is acked too', () => {
    const engine = quietEngineWith(['b']);

    expect(packetsIn(engine.receive({ ...ping, node: '' }))).toHaveLength(1);
  });

  test.each([
    ['the source that it names', {}, endpoint(2)],
    [
      'that, even if it is not a member',
      { sourceAddress: address(77), sourceNode: 'x' },
      endpoint(77),
    ],
    ['that, in the other form', { sourceAddress: mappedAddress(2) }, endpoint(2)],
    ['where it came from without an address', { sourceAddress: undefined }, endpoint(50, 1234)],
    ['where it came from without a port', { sourcePort: 0 }, endpoint(50, 1234)],
  ])('is answered to %s', (_, changes, to) => {
    const engine = quietEngineWith(['b']);

    const outputs = engine.receive({ ...ping, ...changes }, endpoint(50, 1234));

    expect(packetsIn(outputs)[0]?.to).toEqual(to);
  });

  test('gets an ack with a checksum only if its sender is known to support it', () => {
    const engine = quietEngineWith(['b']);
    engine.receive(aliveOf('old', 3, { versions: { ...versions, protocolMax: 4 } }));
    const checksumFor = (last: number, sourceNode: string) =>
      packetsIn(engine.receive({ ...ping, sourceAddress: address(last), sourceNode }))[0]?.checksum;

    expect(checksumFor(2, 'b')).toBe(true);
    expect(checksumFor(3, 'old')).toBe(false);
    expect(checksumFor(77, 'stranger')).toBe(false);
  });

  test('gets queued gossip after the ack', () => {
    const engine = quietEngineWith(['b']);

    const [sent] = packetsIn(engine.receive(ping));

    expect(sent?.messages[0]?.type).toBe('ack');
    expect(sent?.messages.slice(1)).toContainEqual(aliveOf('b', 2));
  });

  test.each([new Uint8Array(5), new Uint8Array(4)])('from %j is dropped', (sourceAddress) => {
    const engine = quietEngineWith(['b']);

    expect(packetsIn(engine.receive({ ...ping, sourceAddress, sourceNode: '' }))).toEqual([]);
    expect(engine.refusals).toEqual({ address: 1 });
  });

  test('from outside the allowed networks is dropped', () => {
    const engine = quietEngineWith(['b'], { allowedNetworks: ['10.0.0.0/24'] });
    const sourceAddress = Uint8Array.of(192, 0, 2, 1);

    expect(packetsIn(engine.receive({ ...ping, sourceAddress }))).toEqual([]);
    expect(packetsIn(engine.receive(ping))).toHaveLength(1);
    expect(engine.refusals).toEqual({ network: 1 });
  });
});

describe('a ping for another node', () => {
  test('is not answered but counted, and reported once a second', () => {
    const engine = quietEngineWith(['b', 'c']);

    expect(engine.receive({ ...ping, node: 'c' })).toEqual([
      { type: 'report', code: 'wrongPing', wanted: 'c', from: 'b' },
    ]);
    expect(engine.receive({ ...ping, node: 'Self' })).toEqual([]);
    expect(engine.refusals).toEqual({ wrongPing: 2 });
  });

  test('that advertises this node’s address causes that node to be suspected', () => {
    const engine = quietEngineWith(['b']);
    engine.receive(aliveOf('before', 1));

    const outputs = engine.receive({ ...ping, node: 'before' });

    expect(codesIn(outputs)).toEqual(['wrongPing', 'suspecting']);
    expect(engine.swim.member('before')?.state).toBe('suspect');
  });

  test('that has another address or port, or is dead, has no effect', () => {
    const engine = quietEngineWith(['b']);
    engine.receive(aliveOf('neighbor', 1, { port: 7947 }));
    engine.receive(aliveOf('dead', 1, { port: 7946 }));
    engine.receive(deadOf('dead', 1, 'b'));

    for (const node of ['b', 'neighbor', 'dead', 'unknown']) engine.receive({ ...ping, node });

    const states = engine.swim.allMembers().map(({ name, state }) => `${name} ${state}`);
    expect(states.sort()).toEqual(['b alive', 'dead dead', 'neighbor alive', 'self alive']);
  });
});
