import { profiles } from '@tserf/core/pure';
import { expect, test } from 'vitest';
import { RandomSource } from '../../src/determinism/random-source.js';
import { VirtualTime } from '../../src/determinism/virtual-time.js';
import type { Host } from '../../src/host/host.js';
import { Connections } from '../../src/network/connections.js';
import { firewall, healthyNetwork, Network, partition } from '../../src/network/network.js';
import { Streams } from '../../src/network/streams.js';

const address = { host: '10.0.0.2', port: 7946 };

/** Creates two minimal hosts and starts a push/pull from the first to the second. */
function dialOnce(target: Partial<Host> | undefined, network: (own: Network) => void = () => {}) {
  const time = new VirtualTime();
  const lines = new Network({ ...healthyNetwork, latencyMs: 5, jitterMs: 0 }, new RandomSource(1));
  network(lines);
  const log: string[] = [];
  const common = { generation: 1, isUp: true, isSilent: false };
  const whenRunning = (_: number, action: () => void): void => action();
  const feed = (input: { readonly type: string }): void => {
    log.push(`${input.type} at ${time.nowMs}`);
  };
  const options = { swim: profiles.lan };
  const dialer = { ...common, name: 'a', options, whenRunning, feed } as unknown as Host;
  const accepter = { ...common, name: 'b', whenRunning, ...target } as unknown as Host;
  const tcp = new Connections(time, lines, () => (target === undefined ? undefined : accepter));
  const streams = new Streams(time, lines, tcp);
  streams.pushPull(dialer, address, true, (success) => {
    log.push(`${success ? 'succeeded' : 'failed'} at ${time.nowMs}`);
  });
  while (time.step(60_000));
  return log;
}

test('a dial takes a round trip', () => {
  expect(dialOnce({})[0]).toBe('pushPullReady at 10');
});

test('a stopped process refuses the connection after a round trip', () => {
  expect(dialOnce({ isUp: false })).toEqual(['failed at 10']);
});

test('dialing a silent machine or an unknown address times out', () => {
  expect(dialOnce({ isUp: false, isSilent: true })).toEqual(['failed at 10000']);
  expect(dialOnce(undefined)).toEqual(['failed at 10000']);
});

test('dialing across a cut times out', () => {
  expect(dialOnce({}, (network) => network.cut(partition([['a'], ['b']])))).toEqual([
    'failed at 10000',
  ]);
});

test('a firewall refuses the connection, unless it only rejects the answer', () => {
  const rejecting = (from: string) => (network: Network) =>
    network.cut(firewall([from], 'all', false));

  expect(dialOnce({}, rejecting('a'))).toEqual(['failed at 10']);
  expect(dialOnce({}, rejecting('b'))).toEqual(['failed at 10000']);
});

test('a stream without a state is closed at its deadline', () => {
  expect(dialOnce({})).toEqual(['pushPullReady at 10', 'failed at 10000']);
});
