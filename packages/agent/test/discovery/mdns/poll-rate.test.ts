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

test('an agent that has found no other node sends two or three queries a minute', async () => {
  const minutes = await asked([self]);

  expect(Math.max(...minutes)).toBe(3);
  expect(Math.min(...minutes)).toBe(2);
});

test('an agent that has found another node sends one query a minute, even if it cannot join', async () => {
  const [first = 0, ...later] = await asked([{ host: '127.0.0.1', port: 7947 }]);

  expect(first).toBeLessThanOrEqual(2);
  expect(new Set(later)).toEqual(new Set([1]));
});
