// @module-tag ci
import { mkdtempSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from '@tserf/core';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { leaseProtocol, pause } from '../../src/experimental.js';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { type AgentOptions, startAgent } from '../../src/main/start-agent.js';
import { defineHandler, type HandlerContext } from '../../src/plugin.js';
import { registerPlugin } from '../../src/plugins/load-plugin.js';
import { TestCluster, TestHandler } from '../../src/testing/index.js';
import { eventually } from '../running.js';

const emptyShop = [{ name: 'shop', condition: 'empty', isDrained: true }] as const;
const holder = { id: 'x', coordinator: 'web', description: '', sinceMs: 0, isPreemptible: false };

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-declared-'));
  // Unlike `afterEach`, this runs after the hooks that stop the agents.
  onTestFinished(() => rm(dir, { recursive: true, maxRetries: 5 }));
});

function entryWith(setup: (context: HandlerContext) => Promise<void>) {
  const { use, release } = registerPlugin(defineHandler({ name: 'app', setup }) as never);
  onTestFinished(release);
  return handlerConfig({ use }, dir);
}

/** Delays its service declaration, which gives peers a chance to see the node too early. */
const slowEntry = () =>
  entryWith(async ({ services, signal }) => {
    await pause(400, signal);
    await services.declare(emptyShop);
  });

async function startWeb(more: Partial<AgentOptions>, log: string[] = []) {
  const bind = { host: '127.0.0.1', port: 0 };
  const options = { node: 'web', bind, rpcAddr: '127.0.0.1:0', dataDir: dir, ...more };
  const agent = await startAgent(options, { onLog: ({ text }) => void log.push(text) });
  onTestFinished(() => agent.shutdown());
  return agent;
}

/** Starts a peer that records the `drain` tag in every join and update of `web`. */
async function startBalancer() {
  const cluster = await Cluster.start({ node: 'lb', bind: '127.0.0.1:0', thread: false });
  onTestFinished(() => cluster.shutdown());
  const seen: (string | undefined)[] = [];
  cluster.on('event', (event) => {
    if (event.type !== 'member-join' && event.type !== 'member-update') return;
    for (const { name, tags } of event.members) if (name === 'web') seen.push(tags['drain']);
  });
  return { cluster, seen, address: `127.0.0.1:${cluster.bind.port}` };
}

test.each(['joins', 'is joined'])(
  'a node that %s is never seen without its drain tag',
  async (how) => {
    const { cluster, seen, address } = await startBalancer();
    const web = await startWeb({ handlers: [slowEntry()] });

    if (how === 'joins') await web.join([address]);
    else await cluster.join([`127.0.0.1:${web.bindAddress.port}`]);

    await eventually(() => seen.includes('shop'));
    expect(seen).toEqual(['shop']);
  },
);

test.each(['snapshot', 'join', 'peer'])(
  'peers that remember a higher incarnation get the tags of a recreated machine by %s',
  async (way) => {
    const { cluster, seen, address } = await startBalancer();
    const snapshotPath = way === 'snapshot' ? join(dir, 'snapshot') : undefined;
    const old = await startWeb({ snapshotPath });
    for (const version of '12345') await old.updateTags({ set: { version } });
    await old.join([address]);
    await eventually(() => cluster.member('web') !== undefined);
    const bind = old.bindAddress;
    await old.shutdown();
    seen.length = 0;

    const web = await startWeb({ bind, snapshotPath, handlers: [slowEntry()] });
    if (way === 'join') await web.join([address]);
    if (way === 'peer') await cluster.join([`127.0.0.1:${bind.port}`]);

    // This timeout is shorter than the 30 seconds until the next periodic push/pull.
    await vi.waitFor(() => expect(seen).toContain('shop'), 20_000);
    expect(seen).toEqual(['shop']);
  },
);

test('a hung setup keeps the node offline for only ten seconds', async () => {
  const log: string[] = [];
  const entry = entryWith(({ signal }) => pause(Number.POSITIVE_INFINITY, signal));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const web = await startWeb({ handlers: [entry] }, log);

  await vi.advanceTimersByTimeAsync(10_000);
  await web.online;

  expect(log).toContain("agent: Going online although the setup of plugin 'app' is still running");
  vi.useRealTimers();
});

test('a reload that restarts the plugin keeps the tag, and one that removes it does not', async () => {
  const web = await startWeb({ handlers: [slowEntry()] });
  await web.online;
  let tagDuringSetup: string | undefined;
  const successor = entryWith(async ({ services, self, signal }) => {
    await pause(100, signal);
    tagDuringSetup = self.tags['drain'];
    await services.declare([{ name: 'blog', condition: 'empty', isDrained: true }]);
  });

  await web.reload({ ...web.config, handlers: [successor] });
  await eventually(() => web.local.tags['drain'] === 'blog');
  expect(tagDuringSetup).toBe('shop');

  await web.reload({ ...web.config, handlers: [] });
  await eventually(() => web.local.tags['drain'] === undefined);
});

/** Leases the local node, and returns what the plugin then sees. */
async function leaseSelf({ ask, self, services, leases }: HandlerContext) {
  const { survey, acquire } = leaseProtocol.queries;
  const subject = { keys: ['shop'], services: ['shop'] } as const;
  const options = { nodes: [self.name], timeoutMs: 30_000 };
  await services.declare(emptyShop);
  for await (const surveyed of ask(survey, subject, options)) {
    const token = surveyed.status === 'ok' ? surveyed.output.offer : '';
    for await (const reply of ask(acquire, { ...subject, token, holder }, options))
      return { reply, holder: leases?.holderOfToken(token, 'shop'), tags: self.tags };
  }
  return undefined;
}

const leased = {
  reply: { output: { status: 'granted', services: [{ name: 'shop', availability: 'empty' }] } },
  holder,
  tags: { drain: 'shop' },
};

test('a plugin can lease its own node while that is still offline', async () => {
  let result: unknown;
  const entry = entryWith(async (context) => {
    result = await leaseSelf(context);
  });

  await startWeb({ handlers: [entry] });

  await eventually(() => result !== undefined);
  expect(result).toMatchObject(leased);
});

test('a TestHandler also supports declarations and leases', async () => {
  let result: unknown;
  const setup = async (context: HandlerContext) => {
    result = await leaseSelf(context);
  };

  await using _handler = await TestHandler.start(defineHandler({ name: 'app', setup }));

  expect(result).toMatchObject(leased);
});

test('an agent without plugins grants leases to other members', async () => {
  const plugin = defineHandler({ name: 'app', onUser() {} });
  const nodes = ['lb', { name: 'web', hasPlugin: false }];
  await using cluster = await TestCluster.start(plugin, { nodes });
  const lb = cluster.node('lb');
  const { survey, acquire, release } = leaseProtocol.queries;
  const subject = { keys: ['shop'], services: ['shop'] } as const;
  const options = { nodes: ['web'], timeoutMs: 30_000 };

  const [surveyed] = await lb.ask(survey, subject, options);
  const token = surveyed?.status === 'ok' ? surveyed.output.offer : '';
  const [acquired] = await lb.ask(acquire, { ...subject, token, holder }, options);
  const [released] = await lb.ask(release, { token }, options);

  expect(acquired).toMatchObject({ output: { status: 'granted', services: [] } });
  expect(released).toMatchObject({ status: 'ok', output: null });
});

test('a plugin in a thread declares and checks services', async () => {
  const source = `export default { name: 'app', async setup({ services, self, log }) {
    services.watch('shop', () => ({ problem: 'refused' }));
    await services.declare([{ name: 'shop', condition: 'changing', isDrained: true }]);
    log.info(self.tags.drain + ' ' + (await services.check('shop')).problem);
  } };`;
  writeFileSync(join(dir, 'app.mjs'), source);
  const log: string[] = [];

  await startWeb({ handlers: [handlerConfig({ use: './app.mjs', thread: true }, dir)] }, log);

  await eventually(
    () => log.includes('agent: app: shop refused'),
    () => log.join('\n'),
  );
});
