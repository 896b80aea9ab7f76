import { expect, test } from 'vitest';
import type { JoinOutcome } from '../../../src/serf/join-state.js';
import { Network } from '../nodes-under-test.js';

const address = 'seed.example';
const at = (port: number) => ({ host: '10.0.0.9', port });

function start(how: { hasTriedSeeds?: boolean; isRejoining?: boolean }, seeds = [address]) {
  const network = new Network();
  const node = network.start('alpha', { seeds });
  node.feed({
    type: 'seekSeeds',
    hasTriedSeeds: true,
    discovers: false,
    isRejoining: false,
    ...how,
  });
  return {
    network,
    node,
    state: () => node.outputs.findLast((each) => each.type === 'joinState')?.state ?? 'joining',
    answer: (port: number, outcome: JoinOutcome) =>
      node.feed({ type: 'joinAnswered', from: at(port), outcome }),
  };
}

test('seeds that were tried in vain are looked up again within a second, and again soon', () => {
  const { network, node, state } = start({});
  const lookUps = () => node.outputs.filter(({ type }) => type === 'lookUp').length;
  expect(state()).toBe('settled');

  network.runFor(1_000);
  expect(lookUps()).toBe(1);
  node.feed({ type: 'seedFound', address, endpoints: [node.endpoint] });
  network.runFor(1_100);

  expect(lookUps()).toBe(2);
});

test('the first attempt lasts until each address of a seed has had its chance', () => {
  const { node, state, answer } = start({ hasTriedSeeds: false });

  node.feed({ type: 'seedFound', address, endpoints: [at(1), at(2)] });
  answer(1, 'failed');
  expect(state()).toBe('joining');
  answer(2, 'failed');

  expect(state()).toBe('settled');
});

test.each(['rejoinEnded', 'time'])('the attempt includes the snapshot, until %s ends it', (end) => {
  const { network, node, state } = start({ isRejoining: true });
  network.runFor(29_000);
  expect(state()).toBe('joining');

  if (end === 'time') network.runFor(2_000);
  else node.feed({ type: 'rejoinEnded' });

  expect(state()).toBe('settled');
});

test('a node that only finds seeds with another key waits for ten minutes', () => {
  const { network, state, answer } = start({});
  const states = [];

  for (let round = 0; round < 21; round += 1) {
    answer(1, 'refused');
    answer(2, 'failed');
    network.runFor(29_000);
    states.push(state());
  }

  expect(states).toEqual([...Array(20).fill('refused'), 'refusedForLong']);
});

test.each(['goes off', 'is no longer listed', 'is outdone by a member'])(
  'a refusal ends when the seed %s',
  (end) => {
    const { network, node, state, answer } = start({});
    answer(1, 'refused');
    expect(state()).toBe('refused');

    if (end === 'goes off') answer(1, 'failed');
    else if (end === 'is no longer listed') network.runFor(91_000);
    else network.join(network.start('beta'), node);

    expect(state()).toBe('settled');
  },
);

test('a mistaken join does not stop a node that has no seeds', () => {
  const { state, answer } = start({}, []);

  answer(1, 'refused');

  expect(state()).toBe('settled');
});
