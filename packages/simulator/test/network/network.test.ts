import { expect, test } from 'vitest';
import { RandomSource } from '../../src/determinism/random-source.js';
import {
  healthyNetwork,
  Network,
  type NetworkModel,
  oneWayCut,
  partition,
} from '../../src/network/network.js';

function networkWith(model: Partial<NetworkModel>): Network {
  return new Network({ ...healthyNetwork, ...model }, new RandomSource(5));
}

function sendMany(network: Network, count: number): number[][] {
  return Array.from({ length: count }, () => network.datagram('a', 'b'));
}

test('a healthy network delivers each datagram once, never faster than its latency', () => {
  const arrivals = sendMany(networkWith({ latencyMs: 2, jitterMs: 1 }), 2_000);

  expect(arrivals.every((delays) => delays.length === 1)).toBe(true);
  const delays = arrivals.flat();
  expect(Math.min(...delays)).toBeGreaterThanOrEqual(2);
  const mean = delays.reduce((sum, delay) => sum + delay, 0) / delays.length;
  expect(mean).toBeCloseTo(3, 0);
});

test('loss and duplication have the expected rates, and are counted', () => {
  const network = networkWith({ loss: 0.2, duplication: 0.1 });

  const arrivals = sendMany(network, 10_000);

  const lost = arrivals.filter((delays) => delays.length === 0).length;
  const doubled = arrivals.filter((delays) => delays.length === 2).length;
  expect(lost / 10_000).toBeCloseTo(0.2, 1);
  expect(doubled / 8_000).toBeCloseTo(0.1, 1);
  expect(network.counters).toMatchObject({ lost, duplicated: doubled });
});

test('reordering delays some datagrams, so that later ones overtake them', () => {
  const model = { latencyMs: 1, jitterMs: 0, reordering: 0.5, reorderingDelayMs: 100 };

  const delays = sendMany(networkWith(model), 1_000).flat();

  const late = delays.filter((delay) => delay > 1).length;
  expect(late / 1_000).toBeCloseTo(0.5, 1);
  expect(Math.max(...delays)).toBeLessThanOrEqual(101);
});

test('a one-way cut does not affect the other direction', () => {
  const network = networkWith({});

  const end = network.cut(oneWayCut(['a'], 'all', false));

  expect(network.cutBetween('a', 'b')).toBeDefined();
  expect(network.cutBetween('b', 'a')).toBeUndefined();
  end();
  expect(network.cutBetween('a', 'b')).toBeUndefined();
});

test('one-way loss affects datagrams and segments, but not the other direction', () => {
  const network = networkWith({});

  const end = network.lose({ from: ['a'], to: 'all', loss: 1 });

  expect(network.datagram('a', 'b')).toHaveLength(0);
  expect(network.segment('a', 'b')).toBeUndefined();
  expect(network.datagram('b', 'a')).toHaveLength(1);
  end();
  expect(network.datagram('a', 'b')).toHaveLength(1);
});

test('a partition separates its groups, and unlisted nodes form one more group', () => {
  const network = networkWith({});

  network.cut(partition([['a', 'b'], ['c']]));

  expect(network.cutBetween('a', 'b')).toBeUndefined();
  expect(network.cutBetween('a', 'c')).toBeDefined();
  expect(network.cutBetween('d', 'a')).toBeDefined();
  expect(network.cutBetween('d', 'e')).toBeUndefined();
});

test('model changes can overlap, and each is reverted separately', () => {
  const network = networkWith({});
  const endLoss = network.change({ loss: 1 });
  const endMore = network.change({ loss: 0, duplication: 1 });

  expect(network.datagram('a', 'b')).toHaveLength(2);
  endMore();
  expect(network.datagram('a', 'b')).toHaveLength(0);
  endLoss();
  expect(network.datagram('a', 'b')).toHaveLength(1);
});

test('healing removes all cuts and changes', () => {
  const network = networkWith({});
  network.cut(oneWayCut('all', 'all', true));
  network.change({ loss: 1 });

  network.heal();

  expect(network.cutBetween('a', 'b')).toBeUndefined();
  expect(network.datagram('a', 'b')).toHaveLength(1);
});
