import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Balancers } from '../../../src/health/pools/balancers.js';
import { isLoopbackOnly } from '../../../src/health/pools/loopback.js';
import type { PoolServer, PublishedPool } from '../../../src/health/pools/pool.js';
import { isConfirming, routingOf } from '../../../src/health/pools/routing.js';
import { serviceReport } from '../../../src/health/service-report.js';

/** What one balancer says. `dns` has no service, and `other` doesn't select this node. */
type Said = Omit<PoolServer, 'node'> | 'dead' | 'silent' | 'stopped' | 'dns' | 'other';

const used = { state: 'used' } as const;
const rejected = { state: 'rejected' } as const;
const excluded = { state: 'excluded' } as const;
const idle = { state: 'removed', requests: 0 } as const;

let said: readonly Said[];
let balancers: Balancers;
let inMaintenance: string | undefined;
let unused: PublishedPool['unused'];

function poolOf(each: Said) {
  const server = each === 'dns' ? used : each;
  return {
    name: 'proxy',
    service: each === 'dns' ? undefined : 'shop',
    state: each === 'dead' ? ('down' as const) : ('up' as const),
    server: typeof server === 'object' ? { node: 'web-1', ...server } : undefined,
  };
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  inMaintenance = undefined;
  unused = [];
  balancers = new Balancers({
    node: 'web-1',
    log: () => {},
    askOwnPools: async () => [],
    balancers: () =>
      said.map((each, index) => ({
        name: `lb-${index}`,
        isAlive: each !== 'stopped',
        hasShutDown: each === 'stopped',
        isInMaintenance: inMaintenance === `lb-${index}`,
        pools: [{ ...poolOf(each), unused, isTruncated: false }],
      })),
    async *ask() {
      for (const [index, each] of said.entries())
        if (each !== 'silent' && each !== 'stopped')
          yield { from: `lb-${index}`, status: 'ok', output: [poolOf(each)] } as never;
    },
  });
});

afterEach(() => {
  balancers.stop();
  vi.useRealTimers();
});

async function availability(afterMs = 0) {
  return (await report(afterMs)).availability;
}

async function report(afterMs = 0, isAnnouncedDrained = false) {
  await vi.advanceTimersByTimeAsync(afterMs);
  await balancers.ask('shop');
  return serviceReport({
    name: 'shop',
    condition: 'ready',
    health: 'up',
    reason: undefined,
    announcedDownBy: undefined,
    isAnnouncedDrained,
    isDrainedByAgent: false,
    declarations: [],
    sinceReturnMs: 60_000,
    fresh: { status: 'passed' },
    routing: balancers.recent('shop'),
    pools: balancers.poolsOf('shop'),
  });
}

async function drainAndReturn(during: Said, afterward: Said): Promise<void> {
  said = [during];
  balancers.tagsAnnounced({ drain: 'shop' }, ['shop']);
  await balancers.ask('shop');
  said = [afterward];
  balancers.tagsAnnounced({}, ['shop']);
  await balancers.ask('shop');
}

test.each<[Said[], string]>([
  [[], 'serving'],
  [[used], 'serving'],
  [['dead'], 'serving'],
  [['silent'], 'serving'],
  [[{ state: 'checking' }], 'pending'],
  [[rejected], 'down'],
  [[rejected, 'dead', 'other'], 'down'],
  [[rejected, used], 'rejected'],
  [[rejected, 'silent'], 'rejected'],
  [[rejected, 'dns'], 'rejected'],
  [[excluded], 'drained'],
  [[excluded, used], 'unrouted'],
  [['other'], 'unrouted'],
  [['other', used], 'serving'],
  [['other', 'silent'], 'serving'],
])('with the answers %j, a healthy service is %s', async (answers, expected) => {
  said = answers;
  expect(await availability()).toBe(expected);
});

test("an agent asks its own pools without the network, and doesn't wait long for them", async () => {
  const ask = vi.fn();
  const askOwnPools = vi.fn(async () => [poolOf(used)]);
  const pools = [{ ...poolOf(used), unused, isTruncated: false }];
  balancers = new Balancers({
    node: 'web-1',
    log: () => {},
    balancers: () => [{ name: 'web-1', isAlive: true, pools }],
    ask,
    askOwnPools,
  });
  expect(await balancers.ask('shop')).toMatchObject({ state: 'used' });
  expect(ask).not.toHaveBeenCalled();

  askOwnPools.mockReturnValue(new Promise(() => {}));
  const routing = balancers.ask('shop');
  await vi.advanceTimersByTimeAsync(1_500);

  expect(await routing).toMatchObject({ port: { state: 'unknown' } });
});

test('a node is in every pool of its service that has not said otherwise', async () => {
  said = [used, 'other', 'silent', 'dns'];
  await balancers.ask('shop');
  said = [...said, used];

  expect(balancers.poolsOf('shop')).toEqual(['proxy on lb-0', 'proxy on lb-2', 'proxy on lb-4']);
  expect(balancers.poolsOf('blog')).toBeUndefined();
});

test.each<[Said[], boolean]>([
  [['silent'], true],
  [['dead', 'stopped'], true],
  [['silent', 'dns'], true],
  [['silent', used], false],
  [[excluded], false],
  [[excluded, 'silent'], true],
  [['other'], false],
  [['dns'], false],
])('with the answers %j, whether a node lacks a confirmation is %s', async (answers, isLacking) => {
  said = answers;
  expect((await report()).isUnconfirmed ?? false).toBe(isLacking);
});

test('silence takes back no confirmation, but a change does', async () => {
  said = [used];
  await report();

  said = ['silent'];
  expect((await report(1_000)).isUnconfirmed).toBeUndefined();
  balancers.forgetConfirmation('shop');
  expect((await report(1_000)).isUnconfirmed).toBe(true);
});

test('a drained node needs no confirmation', async () => {
  said = ['silent'];
  expect((await report(0, true)).isUnconfirmed).toBeUndefined();
});

test.each([
  [{ role: 'spare', ports: 'shop:4001,blog:5000', drain: 'blog' }, true],
  [{ role: 'web', ports: 'shop:4000' }, false],
  [{ role: 'spare' }, false],
])(
  'with the tags %j, whether a node stays outside a silent pool is %s',
  async (tags, isOutside) => {
    balancers.tagsAnnounced({ role: 'spare', ports: 'shop:4000' }, ['shop']);
    said = ['other'];
    await report();

    said = ['silent'];
    balancers.tagsAnnounced(tags, ['shop']);
    const { pools, isUnconfirmed = false } = await report();

    expect([pools, isUnconfirmed]).toEqual(isOutside ? [[], false] : [['proxy on lb-0'], true]);
  },
);

test('a pool that cannot reach the node confirms nothing', () => {
  const view = { ...poolOf(used), balancer: 'lb-0' };
  expect([isConfirming(view), isConfirming({ ...view, isLoopbackOnly: true })]).toEqual([
    true,
    false,
  ]);
});

test.each<[Said[], boolean]>([
  [[idle, idle, 'other'], true],
  [[], false],
  [['other'], false],
  [[{ ...used, requests: 0 }], false],
  [[idle, { ...idle, requests: 1 }], false],
  [[idle, { state: 'removed' }], false],
  [[idle, 'silent'], false],
  [[idle, 'dns'], false],
])('with the answers %j, whether a drain is over is %s', async (answers, isIdle) => {
  said = answers;
  expect(await balancers.ask('shop')).toMatchObject({ isIdle });
});

test('a balancer that disagrees is overruled by its maintenance, but a drain waits for it', async () => {
  said = [used, rejected];
  expect((await balancers.ask('shop')).reason).toContain('tserf maintenance lb-1');

  inMaintenance = 'lb-1';
  expect(await availability()).toBe('serving');
  said = [idle, used];
  expect(await balancers.ask('shop')).toMatchObject({ isIdle: false });
});

test('the only balancer keeps its say in maintenance, since visitors have no other way', async () => {
  [said, inMaintenance] = [[rejected], 'lb-0'];
  expect(await availability()).toBe('down');
});

test('a node that a pool lists as unused follows up on it without being probed', async () => {
  const poll = async () => {
    await vi.advanceTimersByTimeAsync(2_000);
    return balancers.recent('shop')?.state;
  };
  said = [rejected];
  expect([await poll(), await poll()]).toEqual([undefined, undefined]);

  unused = [{ node: 'web-1', state: 'rejected' }];
  await vi.waitFor(async () => expect(await poll()).toBe('rejected'), 30_000);
  expect([await poll(), await poll(), await poll()]).toEqual(Array(3).fill('rejected'));

  [said, unused] = [[used], []];
  await vi.waitFor(async () => expect(await poll()).toBe('used'), 30_000);
});

describe('after a drain', () => {
  test.each<[Said, Said, string, string]>([
    [idle, rejected, 'pending', 'down'],
    [idle, 'silent', 'pending', 'unrouted'],
    [used, 'silent', 'pending', 'unrouted'],
    [idle, 'stopped', 'pending', 'unrouted'],
    [{ ...idle, isRestoredOnStop: true }, 'silent', 'pending', 'unrouted'],
    [{ ...idle, isRestoredOnStop: true }, 'stopped', 'pending', 'serving'],
    ['silent', 'silent', 'serving', 'serving'],
    [idle, 'dead', 'serving', 'serving'],
  ])('%j and then %j makes a service %s, and later %s', async (during, afterward, ...expected) => {
    await drainAndReturn(during, afterward);
    expect([await availability(), await availability(31_000)]).toEqual(expected);
  });

  test('a node finds out by itself that it is back, so that later silence means nothing', async () => {
    await drainAndReturn(idle, idle);
    said = [used];
    await vi.advanceTimersByTimeAsync(1_000);
    await vi.waitFor(() => expect(balancers.recent('shop')?.state).toBe('used'));
    said = ['silent'];
    expect(await availability()).toBe('serving');
  });

  test('a pool that cannot be updated says why, instead of blaming its agent', () => {
    const view = { name: 'nginx', service: 'shop', balancer: 'lb', reason: 'no reload' };
    const { reason } = routingOf('shop', {}, [{ ...view, state: 'unknown', removal: 'stranded' }]);
    expect(reason).toBe('nginx on lb may not have put it back: no reload');
  });

  test('removing the silent balancer frees a stranded node', async () => {
    await drainAndReturn(idle, 'silent');
    expect(balancers.recent('shop')?.reason).toContain('tserf force-leave lb-0');
    said = [];
    expect(await availability()).toBe('serving');
  });
});

/** All of 127.0.0.0/8 is local on Linux, but only 127.0.0.1 is on macOS. */
const hasSecondAddress = await new Promise<boolean>((resolve) => {
  const server = createServer().once('error', () => resolve(false));
  server.listen(0, '127.0.0.2', () => server.close(() => resolve(true)));
});

test.runIf(hasSecondAddress)('detects a listener on 127.0.0.1 only', async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const hosts = ['127.0.0.2', '127.0.0.1'];
  expect(await Promise.all(hosts.map((host) => isLoopbackOnly(host, port)))).toEqual([true, false]);
  await once(server.close(), 'close');
  expect(await isLoopbackOnly('127.0.0.2', port)).toBe(false);
});

describe('a published port', () => {
  const fixedOn = (port: number) => ({ ...used, address: { host: '127.0.0.2', port } });
  const on = (port: number) => ({ ...fixedOn(port), followsPort: true });
  const tags = { ports: 'shop:2' };
  beforeEach(() => {
    vi.useRealTimers();
    balancers.tagsAnnounced(tags, ['shop']);
  });

  test.each<[Said[], string | undefined]>([
    [[], undefined],
    [['dns'], undefined],
    [['other'], undefined],
    [[on(2), 'dns', 'other', 'dead'], 'followed'],
    [[on(2), { ...excluded, followsPort: true }], 'followed'],
    [[on(2), on(1), 'silent'], 'moving'],
    [[on(2), 'silent'], 'unknown'],
    [[on(2), 'stopped'], 'unknown'],
    [[on(2), used], 'fixed'],
    [['dead'], 'fixed'],
  ])('with the answers %j is %s', async (answers, expected) => {
    said = answers;
    expect((await balancers.ask('shop')).port?.state).toBe(expected);
  });

  test.each<[Said, string]>([
    [on(1), 'moving'],
    [fixedOn(2), 'fixed'],
    [fixedOn(3), 'followed'],
    ['silent', 'followed'],
  ])('with the answer %j from a pool without a say is %s', async (answer, expected) => {
    [said, inMaintenance] = [[on(2), answer], 'lb-1'];
    expect((await balancers.ask('shop')).port?.state).toBe(expected);
  });

  test('has not moved in a pool whose update has failed', () => {
    const view = { name: 'nginx', service: 'shop', balancer: 'lb', reason: 'no reload' };
    expect(routingOf('shop', tags, [{ ...view, state: 'unknown' }]).port).toEqual({
      state: 'moving',
      reason: 'nginx on lb cannot confirm the port: no reload',
    });
  });

  test.runIf(hasSecondAddress)('is known beforehand to be unreachable', async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    said = [on(2)];
    await balancers.ask('shop');

    const routing = await balancers.foresee('shop', (server.address() as AddressInfo).port);
    server.close();

    expect(routing.state).toBe('unreachable');
    expect(balancers.recent('shop')?.state).toBe('used');
  });
});
