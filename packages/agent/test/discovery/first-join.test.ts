// @module-tag ci
import { Cluster } from '@tserf/core';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type AgentOptions, type StartOptions, startAgent } from '../../src/main/start-agent.js';
import { isCandidate } from '../../src/node/peers.js';
import { statusProtocol } from '../../src/status/protocol.js';
import { silentListener } from '../running.js';

const soon = { timeout: 15_000, interval: 10 };
const keyOf = (byte: number) => Buffer.alloc(32, byte).toString('base64');

async function start(options: Partial<AgentOptions>, more: StartOptions = {}) {
  const bind = { host: '127.0.0.1', port: 0 };
  const agent = await startAgent({ node: 'a', bind, rpcAddr: '127.0.0.1:0', ...options }, more);
  onTestFinished(() => agent.shutdown());
  return { agent, mayOwn: () => isCandidate(agent.peers, 'a') };
}

test('an agent without seeds has its keys as soon as it has started', async () => {
  const { mayOwn } = await start({});

  expect(mayOwn()).toBe(true);
});

test("an agent owns nothing until its caller's first attempt has ended", async () => {
  const attempt = Promise.withResolvers<void>();
  const { mayOwn } = await start({ retryJoin: ['127.0.0.1:1'] }, { firstJoin: attempt.promise });
  expect(mayOwn()).toBe(false);

  attempt.resolve();

  await vi.waitFor(() => expect(mayOwn()).toBe(true), soon);
});

test('an agent whose caller does not join tries its seeds itself, and then starts alone', async () => {
  const silent = await silentListener();
  const { mayOwn } = await start({ retryJoin: [`127.0.0.1:${silent.port}`] });
  expect(mayOwn()).toBe(false);

  await silent[Symbol.asyncDispose]();

  await vi.waitFor(() => expect(mayOwn()).toBe(true), soon);
});

test('an agent whose seed has another key owns nothing, and its status says why', async () => {
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  await using seed = await Cluster.start({
    bind: '127.0.0.1:0',
    node: 'seed',
    encryptionKey: keyOf(1),
    logger,
  });
  const retryJoin = [`127.0.0.1:${seed.bind.port}`];

  const { agent, mayOwn } = await start({ retryJoin, encryptionKey: keyOf(2) });

  await vi.waitFor(async () => {
    const status = await agent.call(statusProtocol.requests.status, {});
    expect(JSON.stringify(status.nodes)).toContain("takes no share of the cluster's work");
  }, soon);
  expect(mayOwn()).toBe(false);
});

test('an agent without plugins is offline until its services have started', async () => {
  const goOnline = vi.spyOn(Cluster.prototype, 'goOnline');
  onTestFinished(() => goOnline.mockRestore());
  const onQuery = vi.spyOn(Cluster.prototype, 'onQuery');
  onTestFinished(() => onQuery.mockRestore());

  await start({});

  expect(goOnline.mock.invocationCallOrder[0]).toBeGreaterThan(
    Math.max(...onQuery.mock.invocationCallOrder),
  );
});
