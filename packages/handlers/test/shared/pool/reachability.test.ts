import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { BackEnd } from '../../../src/shared/pool/back-ends.js';
import { Reachability } from '../../../src/shared/pool/reachability.js';

// Under Vitest, loading the client on demand would take several turns of the event loop.
vi.mock('../../../../agent/src/http-client/client.js', async (original) => ({
  ...(await original<object>()),
  connectTcp: (await import('../../../../agent/src/http-client/tcp.js')).connectTcp,
}));

test('a server that has accepted the connection is reachable, however long the agent was stalled', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const backEnd = { host: '127.0.0.1', port: (server.address() as AddressInfo).port } as BackEnd;
  const reachability = new Reachability();
  // From here, as from a real timer, the event loop polls before it runs the next immediate.
  await setImmediate();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });

  void reachability.check([backEnd], new AbortController().signal);
  vi.advanceTimersByTime(10_000);
  vi.useRealTimers();

  await expect.poll(() => reachability.isReachable(backEnd)).toBe(true);
});
