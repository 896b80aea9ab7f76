import { describe, expect, test } from 'vitest';
import type { RestoredState } from '../../../src/serf/snapshot/restored-state.js';
import { Network, type NodeUnderTest } from '../nodes-under-test.js';

const hour = 3_600_000;
/**
 * Short timeouts. Simulating hours with probes would take too long, so the tests report failures
 * directly.
 */
const shortMemory = { reconnectTimeoutMs: 60_000, tombstoneTimeoutMs: 60_000 };

function pair(): { network: Network; alpha: NodeUnderTest; beta: NodeUnderTest } {
  const network = new Network();
  const alpha = network.start('alpha', shortMemory);
  const beta = network.start('beta', shortMemory);
  network.join(beta, alpha);
  network.runFor(5_000);
  return { network, alpha, beta };
}

const restoredPeers = (names: readonly [string, number][]): RestoredState => ({
  clock: 0,
  eventClock: 0,
  queryClock: 0,
  peers: names.map(([name, port]) => ({ name, endpoint: { host: '10.0.0.1', port } })),
  coordinate: undefined,
});

describe('a failed member that was reaped', () => {
  test('is pinged occasionally, and rejoins when it responds', () => {
    const { network, alpha, beta } = pair();
    beta.isUp = false;
    network.runFor(300_000);
    expect(alpha.statuses()).toEqual(['alpha alive']);
    expect(alpha.node.counters.lostPeers).toBe(1);

    const again = network.start('beta', shortMemory, beta.endpoint.port);
    network.runFor(120_000);

    expect(alpha.statuses()).toEqual(['alpha alive', 'beta alive']);
    expect(again.statuses()).toEqual(['alpha alive', 'beta alive']);
    expect(alpha.node.counters.lostPeers).toBe(0);
  });

  test('is not confused with another node that was given its address', () => {
    const { network, alpha, beta } = pair();
    beta.isUp = false;
    network.runFor(300_000);

    const stranger = network.start('stranger', shortMemory, beta.endpoint.port);
    network.runFor(600_000);

    expect(alpha.statuses()).toEqual(['alpha alive']);
    expect(stranger.statuses()).toEqual(['stranger alive']);
  });

  test('is not pinged at the address of a member with another name', () => {
    const { network, alpha, beta } = pair();
    beta.isUp = false;
    network.runFor(300_000);
    const renamed = network.start('renamed', shortMemory, beta.endpoint.port);
    network.join(renamed, alpha);

    network.runFor(600_000);

    expect(alpha.statuses()).toEqual(['alpha alive', 'renamed alive']);
    const wondered = renamed.outputs.filter(
      (output) => output.type === 'report' && output.code === 'wrongPing',
    );
    expect(wondered).toEqual([]);
  });

  test('is forgotten after a leave intent about it', () => {
    const { network, alpha, beta } = pair();
    beta.isUp = false;
    network.runFor(300_000);

    const outputs = alpha.receive({ type: 'leave', node: 'beta', ltime: 90, prune: true });

    expect(outputs).toContainEqual({ type: 'peerForgotten', name: 'beta' });
    expect(alpha.node.counters.lostPeers).toBe(0);
  });
});

test('a member that left or was pruned is not pinged', () => {
  const network = new Network();
  const [alpha, beta, gamma] = ['alpha', 'beta', 'gamma'].map((name) =>
    network.start(name, shortMemory),
  );
  if (alpha === undefined || beta === undefined || gamma === undefined) throw new Error('no nodes');
  for (const node of [beta, gamma]) network.join(node, alpha);
  network.runFor(5_000);
  gamma.isUp = false;
  beta.feed({ type: 'leave', request: 1 });
  network.runFor(30_000);
  beta.isUp = false;
  alpha.feed({ type: 'forceLeave', request: 2, node: 'gamma', prune: true });
  network.runFor(hour);

  expect(alpha.statuses()).toEqual(['alpha alive']);
  expect(alpha.node.counters.lostPeers).toBe(0);
});

test('a leaving node does not join a peer that responds', () => {
  const network = new Network();
  network.start('beta', {}, 7_001);
  const alpha = network.start('alpha', {}, 7_000, restoredPeers([['beta', 7_001]]));
  network.runFor(30_000);
  expect(alpha.statuses()).toEqual(['alpha alive']);

  alpha.feed({ type: 'leave', request: 1 });
  network.runFor(5_000);

  expect(alpha.result(1)).toBe('ok');
  expect(alpha.outputs.map(({ type }) => type)).not.toContain('pushPull');
});

test('peers from before a restart are pinged until they are members', () => {
  const network = new Network();
  const beta = network.start('beta');
  const restored = restoredPeers([
    ['alpha', 7_500],
    ['beta', beta.endpoint.port],
    ['gone', 7_999],
  ]);
  const alpha = network.start('alpha', {}, 7_500, restored);
  expect(alpha.node.counters.lostPeers).toBe(2);

  network.runFor(600_000);

  expect(alpha.statuses()).toEqual(['alpha alive', 'beta alive']);
  expect(alpha.node.counters.lostPeers).toBe(1);
});

describe('seeds', () => {
  test('are looked up and contacted while they are missing, and then the node announces itself', () => {
    const network = new Network();
    const alpha = network.start('alpha', { seeds: ['seed.example'] });
    network.runFor(31_000);
    expect(alpha.outputs).toContainEqual({ type: 'lookUp', address: 'seed.example' });
    const to = { host: '10.0.0.1', port: 7_900 };

    const found = alpha.feed({
      type: 'seedFound',
      address: 'seed.example',
      endpoints: [to],
    });
    // The node has never had any peers, so this is its first join and past events aren't replayed.
    expect(found).toContainEqual({ type: 'contact', to, replay: false });

    const ltime = alpha.node.stats()['member_time'];
    alpha.feed({ type: 'seedReached' });
    expect(Number(alpha.node.stats()['member_time'])).toBeGreaterThan(Number(ltime));
  });

  test('are retried soon if they responded while leaving', () => {
    const network = new Network();
    const alpha = network.start('alpha', { seeds: ['seed.example'] });
    const address = 'seed.example';
    const endpoints = [{ host: '10.0.0.1', port: 7_900 }];
    const lookUps = () => alpha.outputs.filter(({ type }) => type === 'lookUp').length;

    for (const round of [1, 2, 3]) {
      network.runFor(120_000);
      expect(lookUps()).toBe(round);
      alpha.feed({ type: 'seedFound', address, endpoints });
      alpha.feed({ type: 'seedReached' });
    }
  });

  test('replay past events on first contact if configured', () => {
    const alpha = new Network().start('alpha', { seeds: ['seed.example'], replaySeeds: true });
    const endpoints = [{ host: '10.0.0.1', port: 7_900 }];

    const found = alpha.feed({ type: 'seedFound', address: 'seed.example', endpoints });

    expect(found).toContainEqual(expect.objectContaining({ type: 'contact', replay: true }));
  });

  test('are asked for missed events by a node that had members before a restart', () => {
    const restored = restoredPeers([['beta', 7_901]]);
    const alpha = new Network().start('alpha', { seeds: ['seed.example'] }, 7_500, restored);
    const endpoints = [{ host: '10.0.0.1', port: 7_900 }];

    const found = alpha.feed({ type: 'seedFound', address: 'seed.example', endpoints });

    expect(found).toContainEqual(expect.objectContaining({ type: 'contact', replay: true }));
  });

  test('are not contacted by a node that is leaving', () => {
    const network = new Network();
    const alpha = network.start('alpha', { seeds: ['seed.example'] });
    alpha.feed({ type: 'leave', request: 1 });
    network.runFor(120_000);

    expect(alpha.outputs).not.toContainEqual({ type: 'lookUp', address: 'seed.example' });
    const endpoints = [{ host: '10.0.0.1', port: 7_900 }];
    const found = alpha.feed({ type: 'seedFound', address: 'seed.example', endpoints });
    expect(found.filter(({ type }) => type === 'contact')).toEqual([]);
  });

  test('an interval of 0 disables healing', () => {
    const network = new Network();
    const restored = restoredPeers([['beta', 7_900]]);
    const alpha = network.start(
      'alpha',
      { seeds: ['seed.example'], healIntervalMs: 0 },
      7_500,
      restored,
    );
    network.runFor(600_000);

    expect(alpha.outputs).not.toContainEqual({ type: 'lookUp', address: 'seed.example' });
    expect(alpha.outputs.filter(({ type }) => type === 'streamProbe')).toEqual([]);
  });
});

test('a node that has restarted without seeds joins the members that still ping it', () => {
  const { network, alpha } = pair();
  alpha.isUp = false;
  const again = network.start('alpha', shortMemory, alpha.endpoint.port);
  again.feed({ type: 'seekSeeds', hasTriedSeeds: true, discovers: false, isRejoining: false });

  network.runFor(1_500);

  expect(again.statuses()).toEqual(['alpha alive', 'beta alive']);
});
