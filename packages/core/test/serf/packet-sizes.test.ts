import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { SerfOptions } from '../../src/serf/options.js';
import { Keyring } from '../../src/wire/keyring.js';
import { messageType } from '../../src/wire/messages.js';
import { packetOverheadBytes, sealPacket } from '../../src/wire/packet.js';
import { Network, type NodeUnderTest, serfOptions } from './nodes-under-test.js';

const key = new Uint8Array(16);
const sealWith = (label: string) => ({
  compression: false,
  keyring: new Keyring([key], key),
  label,
  verifyIncoming: true,
  verifyOutgoing: true,
});

function cluster(names: readonly string[], changes: Partial<SerfOptions>, label = '') {
  const network = new Network();
  const nodes = names.map((name, index) => {
    const { swim } = serfOptions(name, 7_000 + index, {});
    return network.start(name, {
      userEventSizeLimit: 9_216,
      // With this many transmissions, events are also piggybacked on probes.
      swim: {
        ...swim,
        retransmitMult: 6,
        packetOverheadBytes: packetOverheadBytes(sealWith(label)),
      },
      ...changes,
    });
  }) as [NodeUnderTest, NodeUnderTest, ...NodeUnderTest[]];
  for (const node of nodes.slice(1)) network.join(node, nodes[0]);
  network.runFor(5_000);
  return { network, nodes };
}

function sendEvent(node: NodeUnderTest, name: string, bytes: number): void {
  const payload = new Uint8Array(bytes);
  node.feed({ type: 'userEvent', request: 2, name, payload, coalesce: false });
}

const packetsOf = (node: NodeUnderTest) => node.outputs.filter((each) => each.type === 'packet');

test('only a packet with a single message exceeds 1,232 bytes, and none exceeds 1,400', async () => {
  const seen = { full: 0, oversized: 0, piggybacked: 0 };
  const scenario = fc.record({
    sizes: fc.array(fc.oneof(fc.nat(200), fc.nat(1_400)), { minLength: 20, maxLength: 60 }),
    labelBytes: fc.constantFrom(0, 20, 255),
    nameBytes: fc.constantFrom(1, 60, 300),
    disableBursts: fc.boolean(),
  });
  const property = fc.property(scenario, ({ sizes, labelBytes, nameBytes, disableBursts }) => {
    const label = 'l'.repeat(labelBytes);
    const names = [...'abcd'].map((letter) => letter.repeat(nameBytes));
    const { network, nodes } = cluster(names, { disableBursts }, label);
    // A member that doesn't answer causes indirect pings, nacks and pings with an accusation.
    nodes[1].isUp = false;
    for (const [index, bytes] of sizes.entries()) sendEvent(nodes[0], `e${index}`, bytes);
    network.runFor(8_000);

    for (const { parts } of nodes.flatMap(packetsOf)) {
      const { length } = sealPacket(parts, true, sealWith(label));
      expect(length).toBeLessThanOrEqual(parts.length > 1 ? 1_232 : 1_400);
      if (length > 1_232) seen.oversized += 1;
      else if (length > 1_220 && parts.length > 1) seen.full += 1;
      if (parts[0]?.[0] === messageType.ping && parts.length > 2) seen.piggybacked += 1;
    }
  });

  await fc.assert(property, { numRuns: 40 });

  expect(Math.min(...Object.values(seen))).toBeGreaterThan(0);
});

describe.each([{ disableBursts: false }, { disableBursts: true }])('with %o', (changes) => {
  const large = 1_280;
  const transmissions = (node: NodeUnderTest) =>
    packetsOf(node).filter(({ parts }) => parts.some(({ length }) => length > large));

  test('a message that needs a packet of its own is sent as often as any, amid a flood of small ones', () => {
    const { network, nodes } = cluster([...'abc'], changes);
    const [sender] = nodes;

    sendEvent(sender, 'large', large);
    for (let round = 0; round < 20; round += 1) {
      for (let count = 0; count < 40; count += 1) sendEvent(sender, `small-${round}-${count}`, 100);
      network.runFor(50);
    }

    expect(transmissions(sender).map(({ parts }) => parts.length)).toEqual([1, 1, 1, 1, 1, 1]);
    for (const { userEvents } of nodes)
      expect(userEvents.map(({ name }) => name)).toContain('large');
  });

  test('a small message is not held up by many that need packets of their own', () => {
    const { network, nodes } = cluster([...'abc'], changes);

    for (let count = 0; count < 100; count += 1) sendEvent(nodes[0], `large-${count}`, large);
    sendEvent(nodes[0], 'small', 100);
    network.runFor(200);

    for (const { userEvents } of nodes)
      expect(userEvents.map(({ name }) => name)).toContain('small');
  });
});

test.each([
  { bytes: 1_100, streams: 0 },
  { bytes: 1_300, streams: 1 },
])(
  'with a raised limit, a response of $bytes bytes takes $streams streams',
  ({ bytes, streams }) => {
    const { network, nodes } = cluster([...'ab'], { queryResponseSizeLimit: 4_096 });
    const [asker, responder] = nodes;
    responder.answer = new Uint8Array(bytes);

    asker.ask('large');
    network.runFor(1_000);

    expect(asker.responses()).toHaveLength(1);
    expect(responder.outputs.filter(({ type }) => type === 'streamUser')).toHaveLength(streams);
  },
);
