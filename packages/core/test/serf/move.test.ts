import { expect, test } from 'vitest';
import { aliveOf } from '../swim/engine-under-test.js';
import { elsewhere, Network, type NodeUnderTest } from './nodes-under-test.js';

function setUp() {
  const network = new Network();
  const [mover, ...peers] = network.cluster('mover', 'b', 'c') as [
    NodeUnderTest,
    ...NodeUnderTest[],
  ];
  const seen = () =>
    peers.map(({ node }) => `${node.member('mover')?.address} ${node.member('mover')?.status}`);
  return { network, mover, peers, seen };
}

const conflictsOf = ({ outputs }: NodeUnderTest) =>
  outputs.filter((each) => each.type === 'report' && each.code === 'nameConflict');

const moved = ['10.0.0.9 alive', '10.0.0.9 alive'];

test('members accept the new address at once, and for good, without a failure or a conflict', () => {
  const { network, mover, peers, seen } = setUp();

  network.move(mover, '10.0.0.9');

  network.runFor(10);
  expect(seen()).toEqual(moved);
  network.runFor(60_000);
  expect(seen()).toEqual(moved);
  expect(mover.events.at(-1)).toBe('member-update mover');
  for (const { events } of peers)
    expect(events.slice(-2)).toEqual(['member-leave mover', 'member-join mover']);
  expect([mover, ...peers].flatMap(conflictsOf)).toEqual([]);
});

test('members that missed the news accept it once the old address has failed', () => {
  const { network, mover, peers, seen } = setUp();

  mover.isUp = false;
  network.move(mover, '10.0.0.9');
  mover.isUp = true;
  // Their answers still list the old address, which is no rival.
  for (const peer of peers) network.join(mover, peer);

  network.runFor(20_000);
  expect(seen()).toEqual(moved);
  expect(conflictsOf(mover)).toEqual([]);
});

test('a node with the same name at another address is still a rival', () => {
  const { network, mover } = setUp();
  network.move(mover, '10.0.0.9');

  const message = aliveOf('mover', 77, { port: mover.endpoint.port });
  mover.feed({ type: 'message', message, from: elsewhere, via: 'packet' });

  expect(conflictsOf(mover)).toHaveLength(1);
});

test('queries are answered at the new address', () => {
  const { network, mover } = setUp();
  network.move(mover, '10.0.0.9');
  network.runFor(100);

  mover.ask('anyone');

  network.runFor(1_000);
  expect(mover.acks()).toEqual(['b', 'c', 'mover']);
});

test('a node that has left does not come back by moving', () => {
  const { network, mover, seen } = setUp();
  mover.feed({ type: 'leave', request: 1 });
  network.runFor(5_000);

  network.move(mover, '10.0.0.9');

  network.runFor(1_000);
  expect(seen()).toEqual(['10.0.0.1 left', '10.0.0.1 left']);
});
