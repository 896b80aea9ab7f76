import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { FoundHost } from '../../../src/discovery/host-joiner.js';
import { discover } from '../../../src/discovery/mdns/discovery.js';
import { poll } from '../../../src/discovery/mdns/poll.js';
import { defaultConfig } from '../../../src/main/config/agent-config.js';
import { supervise } from '../../system/strict-supervise.js';

/** Replaces the network. Each call of `poll` is one round of queries. */
vi.mock('../../../src/discovery/mdns/poll.js', () => ({ poll: vi.fn() }));
vi.mock('../../../src/discovery/mdns/responder.js', () => ({
  startResponder: async () => ({ stop: () => {} }),
}));

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const self = { host: '127.0.0.1', port: 7946 };

/**
 * Returns the number of polls in each minute of a ten-minute run in which every poll finds these
 * hosts.
 */
async function asked(found: readonly FoundHost[]): Promise<number[]> {
  const asking = vi.mocked(poll).mockReset().mockResolvedValue({ found, failures: [] });
  const discovery = await discover({
    supervise,
    config: { ...defaultConfig, discover: 'test', node: 'a', bind: self },
    self,
    alive: () => [self],
    join: () => Promise.reject(new Error('no agent answers')),
    log: () => {},
  });
  const minutes: number[] = [];
  for (let minute = 0; minute < 10; minute += 1) {
    const before = asking.mock.calls.length - (minute === 0 ? 1 : 0);
    await vi.advanceTimersByTimeAsync(60_000);
    minutes.push(asking.mock.calls.length - before);
  }
  discovery.stop();
  return minutes;
}

test.each([
  ['no other node', [self]],
  ['only a node that it cannot join', [{ host: '127.0.0.1', port: 1 }]],
])(
  'an agent that has found %s asks often at first, and then twice or thrice a minute',
  async (_, hosts) => {
    const [first = 0, ...later] = await asked(hosts);

    expect(first).toBeGreaterThanOrEqual(6);
    expect(first).toBeLessThanOrEqual(8);
    expect(new Set(later).isSubsetOf(new Set([2, 3]))).toBe(true);
  },
);
