// @module-tag ci
import { expect, onTestFinished, test, vi } from 'vitest';
import { defineHandler } from '../../src/plugin.js';
import { statusProtocol } from '../../src/status/protocol.js';
import { TestHandler } from '../../src/testing/index.js';
import { HandlerCluster } from '../handlers/handler-cluster.js';
import { FakeCluster } from './fake-cluster.js';

test("a failing loop is shown next to the plugin's own problem, and ends with the plugin", async () => {
  let loop: Promise<void> | undefined;
  const plugin = defineHandler({
    name: 'mirror',
    setup({ problem, supervise }) {
      problem('rsync is old');
      loop = supervise('the download', () => Promise.reject(new Error('no route')));
      return { stop() {} };
    },
  });
  const handler = await TestHandler.start(plugin);
  await vi.waitFor(() =>
    expect(handler.problem).toBe('the download failed: no route; rsync is old'),
  );
  await handler.stop();
  await loop;
});

test('the loops of a plugin end when its setup fails', async () => {
  const cluster = new FakeCluster();
  onTestFinished(() => cluster.end());

  await cluster.configure(
    'mirror.mjs',
    `setup({ supervise, log }) {
      supervise('the download', () => {}).then(() => log.info('the loop has ended'));
      throw new Error('no rsync');
    }`,
  );

  await vi.waitFor(() => expect(cluster.log.join('\n')).toContain('the loop has ended'), 4_000);
});

test("a failing loop of the agent's own raises the warning `agent` until it recovers", {
  timeout: 60_000,
}, async () => {
  await using cluster = new HandlerCluster();
  const agent = await cluster.start('web-1');
  const warnings = async () =>
    (await agent.call(statusProtocol.requests.status, {})).nodes[0]?.warnings;
  let isBroken = true;

  void agent.supervise('counting', () => {
    if (isBroken) throw new Error('oops');
  });

  await vi.waitFor(async () => expect(await warnings()).toMatchObject([{ name: 'agent' }]), 15_000);
  isBroken = false;
  await vi.waitFor(async () => expect(await warnings()).toEqual([]), 30_000);
});
