import { expect, test, vi } from 'vitest';
import {
  type EngineCommand,
  type EngineNotice,
  type EngineOptions,
  shutdownRequest,
} from '../../../src/engine/protocol.js';
import { inlineHost, workerHost } from '../../../src/engine/thread/host.js';
import { EngineServer } from '../../../src/engine/thread/serve.js';

const options: EngineOptions = {
  node: 'a',
  bind: { host: '127.0.0.1', port: 0 },
  advertise: undefined,
  followsAddress: false,
  tags: {},
  protocol: 5,
  crashWatch: true,
  profile: 'local',
  swim: {},
  serf: {},
  keys: [],
  keyringFile: undefined,
  compression: true,
  label: '',
  allowedNetworks: [],
  seeds: [],
  snapshotFile: undefined,
  rejoinAfterLeave: false,
  startOffline: false,
  maxBlockedMs: 0,
};

const longTimeout = { timeout: 30_000, interval: 10 };

test('a thread that crashes is reported with its cause', async () => {
  const ended = vi.fn();
  const host = workerHost({ notices: () => undefined, ended });

  // An invalid command, which crashes the thread.
  host.send([{ type: 'received', batches: 1n as never }]);
  await vi.waitFor(() => expect(ended).toHaveBeenCalled(), longTimeout);

  expect(ended.mock.calls[0]?.[0]).toBeInstanceOf(TypeError);
  await host.stop();
});

test.each([
  ['a thread', workerHost],
  ['the same thread', inlineHost],
])('an engine in %s reports an internal error and stops', async (_where, makeHost) => {
  const notices: EngineNotice[] = [];
  const ended = vi.fn();
  const host = makeHost({ notices: (batch) => notices.push(...batch), ended });

  // Option validation would reject this value, so passing it directly causes an internal error.
  host.send([{ type: 'start', options: { ...options, allowedNetworks: undefined as never } }]);
  await vi.waitFor(() => expect(ended).toHaveBeenCalled(), longTimeout);

  expect(notices.at(-1)).toMatchObject({
    type: 'died',
    stack: expect.stringContaining('TypeError'),
  });
  await host.stop();
});

test('a busy application is sent only a limited number of batches until it acknowledges them', async () => {
  const batches: (readonly EngineNotice[])[] = [];
  const closed = vi.fn();
  const server = new EngineServer({ post: (batch) => batches.push(batch), close: closed });
  const send = async (command: EngineCommand) => {
    server.receive([command]);
    await new Promise((resolve) => setImmediate(resolve));
  };
  server.receive([{ type: 'start', options }]);
  await vi.waitFor(() => expect(batches.flat()[0]?.type).toBe('started'), longTimeout);

  for (let request = 1; request <= 50; request += 1) await send({ type: 'stats', request });
  const answered = () => batches.flat().filter(({ type }) => type === 'done').length;
  expect(batches.length).toBe(8);
  expect(answered()).toBeLessThan(50);
  for (let taken = 0; taken < 8; taken += 1) await send({ type: 'received', batches: 1 });
  expect(answered()).toBe(50);

  await send({ type: 'shutdown', request: shutdownRequest });
  await vi.waitFor(() => expect(closed).toHaveBeenCalled(), longTimeout);
});
