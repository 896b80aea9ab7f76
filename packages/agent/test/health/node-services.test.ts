import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Tags } from '@tserf/core';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { NodeServices } from '../../src/health/node-services.js';
import { Balancers } from '../../src/health/pools/balancers.js';
import type { ServiceDeclaration } from '../../src/health/service-report.js';
import { ServiceTracker } from '../../src/health/services.js';
import { nodeLeases } from '../../src/leases/node-leases.js';
import { mayBeDown } from '../../src/node/tags/down-tag.js';
import { isDrained } from '../../src/node/tags/drain-tag.js';
import { LocalTags } from '../../src/node/tags/local-tags.js';
import { StateFiles } from '../../src/state/state-files.js';
import { supervise } from '../system/strict-supervise.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const advance = (ms: number) => vi.advanceTimersByTimeAsync(ms);

/** Sets up a node's real tags and services, without a cluster. */
async function openNode(operatorTags: Tags = {}, balancers?: Balancers) {
  const log: string[] = [];
  const announced: Tags[] = [];
  const settings = { tags: operatorTags, tagsFile: undefined, protocol: 5 };
  const tags = await LocalTags.open(settings, () => {});
  const send = async () => void announced.push(tags.current);
  const changed = vi.fn();
  const node = new NodeServices({
    changed,
    ...(balancers && { balancers }),
    setTag: (owner, name, value) => tags.setForPlugin(owner, name, value, send),
    flushTags: () => tags.flush(send),
    log: (level, text) => void log.push(`${level} ${text}`),
  });
  tags.listen((all, own) => node.tagsAnnounced(all, own));
  return {
    node,
    log,
    announced,
    changed,
    loss: () => tags.loss,
    operator: (set: Tags, deleted: string[] = []) => tags.update({ set, delete: deleted }, send),
    probe: async () => (await node.probe('shop'))?.availability,
    plugin() {
      const dir = mkdtempSync(join(tmpdir(), 'tserf-services-'));
      const ignore = () => {};
      const owner = {};
      const tracker = new ServiceTracker(
        {
          supervise,
          dir,
          log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
          gauge: ignore,
          problem: ignore,
          stateFiles: new StateFiles({ warn: ignore, logError: ignore }),
          setTag: (name, value) => tags.setForPlugin(owner, name, value, send),
          changed: () => node.checksChanged(),
          isChanging: (name) => node.isChanging(name),
          isRestarting: (name) => node.isRestarting(name),
        },
        node,
      );
      onTestFinished(async () => {
        await tracker.stop();
        rmSync(dir, { recursive: true });
      });
      return tracker;
    },
  };
}

const drained = (name: string, condition: ServiceDeclaration['condition'] = 'ready') => ({
  name,
  condition,
  isDrained: true,
});
const undrained = (condition: ServiceDeclaration['condition']) => [
  { name: 'shop', condition, isDrained: false },
];

/** Scheduled checks run once within the first five seconds, and then not for an hour. */
const hourly = { everyMs: 3_600_000 };

describe('the ports tag', () => {
  const serving = (name: string, port: number) => ({ ...drained(name), isDrained: false, port });

  test('has a new port before the drain ends, and keeps the entries of the operator', async () => {
    const { plugin, announced } = await openNode({ ports: 'db:5432' });
    const deploy = plugin();
    await deploy.declare([{ ...drained('shop'), port: 80 }]);
    announced.length = 0;

    await deploy.declare([serving('shop', 81)]);
    await deploy.declare([]);

    expect(announced).toEqual([
      { ports: 'db:5432,shop:81', drain: 'shop' },
      { ports: 'db:5432,shop:81' },
      { ports: 'db:5432' },
    ]);
    await expect(deploy.declare([serving('shop', 0)])).rejects.toThrow('from 1 to 65535');
  });

  test('omits the newest ports if the tags are full, and nothing displaces the others', async () => {
    const { plugin, announced, operator, loss } = await openNode({ role: 'web' });
    const deploy = plugin();
    const apps = Array.from({ length: 50 }, (_, index) => serving(`app-${index}`, 23_000 + index));
    await deploy.declare(apps);
    const ports = announced.at(-1)?.['ports'];
    expect(ports?.split(',')).toHaveLength(30);
    expect(loss()).toMatch('it is not publishing the port app-30:23030');

    await deploy.declare([serving('a-new-app', 80), ...apps, drained('shop')]);

    expect(announced.at(-1)).toEqual({ role: 'web', drain: 'shop', ports });
    await expect(operator({ note: 'x'.repeat(20) })).rejects.toThrow('no room to publish');
  });
});

describe('the drain tag', () => {
  test('lists the services that any plugin declares as drained, and is sent only when it changes', async () => {
    const { plugin, announced } = await openNode();
    const deploy = plugin();
    const push = plugin();

    await deploy.declare([drained('shop')]);
    await deploy.declare([drained('shop', 'changing')]);
    await push.declare([drained('shop'), drained('blog')]);
    await deploy.declare(undrained('ready'));
    await push.stop();

    expect(announced).toEqual([{ drain: 'shop' }, { drain: 'blog,shop' }, {}]);
  });

  test("is combined with the operator's value, and never changes the operator's true", async () => {
    const { plugin, announced, operator } = await openNode({ drain: 'blog' });
    const deploy = plugin();

    await deploy.declare([drained('shop')]);
    await operator({}, ['drain']);
    await operator({ drain: 'true' });
    await deploy.declare([]);

    expect(announced.map(({ drain }) => drain)).toEqual(['blog,shop', 'shop', 'true']);
  });

  test('drains all services while the names do not fit', async () => {
    const { plugin, announced } = await openNode({ big: 'x'.repeat(460) });
    const deploy = plugin();

    await deploy.declare([drained('a'.repeat(64))]);
    await deploy.declare([drained('shop')]);

    expect(announced.map(({ drain }) => drain)).toEqual(['true', 'shop']);
  });

  test('displaces the longest tag for as long as there is no room at all', async () => {
    const tags = { big: 'x'.repeat(490), role: 'web' };
    const { plugin, announced } = await openNode(tags);
    const deploy = plugin();

    await deploy.declare([drained('shop')]);
    await deploy.declare([]);

    expect(announced).toEqual([{ role: 'web', drain: 'shop' }, tags]);
  });

  test('keeps only the empty services of a plugin that crashed', async () => {
    const { plugin, announced } = await openNode();
    const deploy = plugin();
    await deploy.declare([drained('shop', 'changing'), drained('blog', 'empty')]);

    await deploy.clear();

    expect(announced.at(-1)).toEqual({ drain: 'blog' });
  });

  test.each([
    [[drained('true')], 'special meaning'],
    [[drained('a,b')], 'invalid service name'],
    [[drained('a'), drained('a')], 'declared twice'],
    [[drained('a', 'busy' as never)], 'must be ready, empty or changing'],
  ])('refuses the declarations %j', async (services, message) => {
    const { plugin } = await openNode();

    await expect(plugin().declare(services)).rejects.toThrow(message);
  });
});

test("a load balancer's confirmation lasts only until the next switch", async () => {
  const pool = { name: 'proxy', service: 'shop', state: 'up' } as const;
  let isSilent = false;
  const balancers = new Balancers({
    node: 'a',
    log() {},
    async *ask() {},
    askOwnPools: async () => (isSilent ? [] : [{ ...pool, server: { node: 'a', state: 'used' } }]),
    balancers: () => [
      { name: 'a', isAlive: true, pools: [{ ...pool, unused: [], isTruncated: false }] },
    ],
  });
  const { node, plugin } = await openNode({}, balancers);
  const deploy = plugin();
  await deploy.declare(undrained('changing'));
  await node.routing('shop');
  await advance(1_000);

  isSilent = true;
  await deploy.declare([{ name: 'shop', condition: 'changing', isDrained: false, port: 4001 }]);
  await deploy.declare([{ name: 'shop', condition: 'ready', isDrained: false, port: 4001 }]);

  expect(await node.probe('shop')).toMatchObject({ isUnconfirmed: true });
});

describe('while a service is changing,', () => {
  async function changing(isHealthy: boolean) {
    const opened = await openNode();
    const deploy = opened.plugin();
    const shop = { isHealthy };
    await deploy.declare(undrained('ready'));
    const checks = opened.plugin();
    checks.watch('shop', () => shop.isHealthy);
    await advance(30_000);
    await deploy.declare(undrained('changing'));
    return { ...opened, deploy, checks, shop, interim: () => opened.node.list()[0]?.interim };
  }

  test('its failures reach the status, but not the tag', async () => {
    const { deploy, shop, announced, interim } = await changing(true);

    shop.isHealthy = false;
    await advance(15_000);
    expect([interim(), announced]).toEqual(['failing', []]);
    expect(await deploy.check('shop')).toEqual({ problem: 'the check failed' });

    await deploy.declare(undrained('ready'));
    await advance(5_000);
    expect(interim()).toBe('failing');
    await advance(10_000);
    expect([interim(), announced]).toEqual([undefined, [{ down: 'shop' }]]);
  });

  test('a repair reaches the status and the tag with the switch', async () => {
    const { deploy, checks, shop, announced, interim } = await changing(false);

    shop.isHealthy = true;
    await deploy.declare([{ name: 'shop', condition: 'changing', isDrained: false, port: 4001 }]);
    await advance(0);
    expect([interim(), checks.list()[0]?.state]).toEqual(['passing', 'up']);
    expect(announced.at(-1)).toEqual({ ports: 'shop:4001' });

    await deploy.declare(undrained('ready'));
    await advance(10_000);
    expect([interim(), announced.at(-1)?.['down']]).toEqual([undefined, undefined]);
  });

  test('a repair that does not last ends with the next failure', async () => {
    const { deploy, shop, announced, interim } = await changing(false);
    shop.isHealthy = true;
    await advance(5_000);
    await deploy.declare(undrained('ready'));
    expect([interim(), announced.at(-1)]).toEqual(['passing', {}]);

    shop.isHealthy = false;
    await advance(10_000);

    expect([interim(), announced.at(-1)]).toEqual([undefined, { down: 'shop' }]);
  });

  test('a repair ends with a failure while it is drained, too', async () => {
    const { deploy, shop, interim } = await changing(false);
    await deploy.declare([drained('shop', 'changing')]);
    shop.isHealthy = true;
    await advance(5_000);
    expect(interim()).toBe('passing');

    shop.isHealthy = false;
    await advance(5_000);

    expect(interim()).toBeUndefined();
  });

  test('a repair that is undone ends with the change', async () => {
    const { deploy, shop, interim } = await changing(false);
    shop.isHealthy = true;
    await advance(5_000);

    shop.isHealthy = false;
    await deploy.declare(undrained('ready'));
    await advance(0);

    expect(interim()).toBeUndefined();
  });

  test('it is expected to fail if the change has drained it', async () => {
    const { deploy, shop, interim } = await changing(true);

    await deploy.declare([drained('shop', 'changing')]);
    shop.isHealthy = false;
    await advance(60_000);

    expect(interim()).toBeUndefined();
  });
});

describe('a service', () => {
  test('is reported as changing, empty, down or drained, in that order of precedence', async () => {
    const { plugin, probe } = await openNode({ drain: 'true' });
    const deploy = plugin();
    const push = plugin();
    expect(await probe()).toBeUndefined();

    await deploy.declare(undrained('ready'));
    expect(await probe()).toBe('drained');
    push.report('shop', { problem: 'broken' });
    await advance(1_000);
    expect(await probe()).toBe('down');
    await push.declare(undrained('empty'));
    expect(await probe()).toBe('empty');
    await deploy.declare(undrained('changing'));
    expect(await probe()).toBe('changing');
  });

  test('is pending after one failure and down after two, without an alert', async () => {
    const { plugin, probe, node, announced } = await openNode();
    const check = vi.fn(() => true);
    plugin().watch('shop', check, { ...hourly, failures: 2 });
    await advance(5_000);
    check.mockClear().mockReturnValue(false);

    expect(node.known('shop')?.availability).toBe('serving');
    expect([await probe(), await probe()]).toEqual(['pending', 'pending']);
    expect(check).toHaveBeenCalledTimes(1);
    await advance(1_000);
    expect(await probe()).toBe('down');
    expect(announced).toEqual([]);
  });

  test('that has recovered leaves the down tag immediately, and serves once that has propagated', async () => {
    const { plugin, probe, announced } = await openNode();
    const check = vi.fn(() => false);
    plugin().watch('shop', check, hourly);
    await advance(5_000);
    check.mockReturnValue(true);

    expect(await probe()).toBe('pending');
    await advance(1_000);
    expect(await probe()).toBe('pending');
    await advance(1_400);
    expect(announced).toEqual([{ down: 'shop' }, {}]);
    expect(await probe()).toBe('pending');
    await advance(100);
    expect(await probe()).toBe('serving');
  });

  test("is pending briefly after an operator's drain, even if nobody queried it in the meantime", async () => {
    const { plugin, probe, operator } = await openNode();
    await plugin().declare(undrained('ready'));

    await operator({ drain: 'shop' });
    await operator({}, ['drain']);
    await operator({ other: 'tag' });

    expect(await probe()).toBe('pending');
    await advance(1_500);
    expect(await probe()).toBe('serving');
  });

  test('that an operator lists in the down tag is down, regardless of its check', async () => {
    const { plugin, probe } = await openNode({ down: 'shop' });
    plugin().watch('shop', () => true, hourly);

    expect(await probe()).toBe('down');
  });

  test('that has died since the last lease checked it is not serving for the next one', async () => {
    const { node, plugin, probe } = await openNode();
    let isDead = false;
    const check = async () => {
      if (isDead) throw new Error('connection refused');
    };
    plugin().watch('shop', check, hourly);
    await advance(5_000);
    expect(await probe()).toBe('serving');

    isDead = true;
    const { queries } = nodeLeases(node);
    const scope = { keys: ['shop'], services: ['shop'] };
    const holder = {
      id: 'x',
      coordinator: 'lb',
      description: '',
      sinceMs: 0,
      isPreemptible: false,
    };
    const granted = await queries.acquire({ ...scope, token: queries.survey(scope).offer, holder });

    expect(granted).toMatchObject({ services: [{ availability: 'pending', isFailing: true }] });
  });

  test('that goes down right after a successful check is reported down immediately', async () => {
    const { node, plugin, probe } = await openNode();
    const uptime = plugin();
    uptime.report('shop');
    expect(await probe()).toBe('serving');

    uptime.report('shop', { problem: 'broken' });
    await advance(100);

    expect(node.known('shop')?.availability).toBe('down');
  });

  test('that flaps is down', async () => {
    const { plugin, probe } = await openNode();
    const uptime = plugin();
    for (let count = 0; count < 8; count += 1)
      uptime.report('shop', count % 2 === 0 ? { problem: 'broken' } : {});

    expect(await probe()).toBe('down');
  });

  test('that flapped serves again after a change has fixed it', async () => {
    const { plugin, probe } = await openNode();
    const uptime = plugin();
    const deploy = plugin();
    for (let count = 0; count < 8; count += 1)
      uptime.report('shop', count % 2 === 0 ? { problem: 'broken' } : {});

    await deploy.declare(undrained('changing'));
    await deploy.declare(undrained('ready'));
    await advance(20_000);

    expect(await probe()).toBe('serving');
  });

  test('with a slow check is pending, and the next request gets the late result', async () => {
    const { plugin, probe } = await openNode();
    const check = vi.fn(() => new Promise<boolean>((resolve) => setTimeout(resolve, 2_000, true)));
    plugin().watch('shop', check, hourly);
    await advance(10_000);
    check.mockClear();

    const both = Promise.all([probe(), probe()]);
    await advance(1_500);
    expect(await both).toEqual(['pending', 'pending']);
    await advance(3_400);

    expect(await probe()).toBe('serving');
    expect(check).toHaveBeenCalledTimes(1);
  });

  test('whose check hangs is eventually down, and stays down between results', async () => {
    const { plugin, probe } = await openNode();
    const check = vi.fn(async () => true);
    plugin().watch('shop', check, { ...hourly, timeoutMs: 5_000 });
    await advance(5_000);
    check.mockReturnValue(new Promise(() => {}));

    const answers: unknown[] = [];
    for (let count = 0; count < 20; count += 1)
      answers.push((await Promise.all([probe(), advance(2_000)]))[0]);

    expect(answers[0]).toBe('pending');
    expect(new Set(answers.slice(8))).toEqual(new Set(['down']));
  });

  test('is checked again after a change, however recent the last result', async () => {
    const { plugin, probe } = await openNode();
    const deploy = plugin();
    const check = vi.fn(() => true);
    deploy.watch('shop', check, hourly);
    expect(await probe()).toBe('serving');

    await deploy.declare(undrained('changing'));
    check.mockReturnValue(false);
    await deploy.declare(undrained('ready'));

    expect(await probe()).toBe('pending');
  });
});

describe('what a node publishes', () => {
  test('says which services are down if the tag has no room for their names', async () => {
    const { node, plugin, announced } = await openNode({ big: 'x'.repeat(490) });
    const uptime = plugin();

    uptime.report('blog');
    uptime.report('the-long-shop', { problem: 'refused' });
    await advance(0);

    expect(announced.at(-1)).toMatchObject({ down: '*' });
    expect(node.list().map(({ isDown }) => isDown)).toEqual([undefined, true]);
    expect(node.known('blog')?.availability).not.toBe('serving');
  });

  test("keeps other services in their pools if one app's processes overflow the tags", async () => {
    const { node, plugin, announced, loss } = await openNode({ big: 'x'.repeat(200) });
    const deploy = plugin();
    const worker = (index: number) => `blog.a-long-named-worker${index}`;
    const workers = Array.from({ length: 15 }, (_, index) => worker(index));

    deploy.report('shop');
    for (const name of [...workers, 'shop.mail']) deploy.report(name, { problem: 'exited' });
    await deploy.declare(workers.map((name) => ({ name, condition: 'ready', isDrained: true })));
    await advance(10_000);

    const tags = announced.at(-1) ?? {};
    expect(tags).toMatchObject({ down: 'blog.*,shop.mail', drain: 'blog.*' });
    for (const covers of [mayBeDown, isDrained])
      expect(['shop', 'blog', worker(0)].filter((name) => covers(tags, name))).toEqual([worker(0)]);
    expect(node.list().filter(({ isDown }) => isDown)).toHaveLength(16);
    expect(loss()).toBe('load balancers avoid blog.*');
  });

  test("includes a failing check next to the operator's own down tag", async () => {
    const { plugin, announced } = await openNode({ down: 'blog' });

    plugin().report('shop', { problem: 'refused' });
    await advance(0);

    expect(announced.at(-1)).toEqual({ down: 'blog,shop' });
  });

  test('is in doubt without a check, before its first result, and while it is inconclusive', async () => {
    const { node, plugin } = await openNode();
    const deploy = plugin();
    const doubt = () => node.list()[0]?.doubt;
    let verdict: true | 'unknown' = true;

    await deploy.declare(undrained('ready'));
    expect(doubt()).toBe('no-check');
    deploy.watch('shop', () => verdict);
    expect(doubt()).toBe('no-result');
    await advance(5_000);
    verdict = 'unknown';
    await advance(10_000);
    expect(doubt()).toBeUndefined();
    await advance(5_000);
    expect(doubt()).toBe('inconclusive');
    verdict = true;
    await advance(5_000);
    expect(doubt()).toBeUndefined();
  });

  test.each(['+-', '+--', '++-', '++--', '+++++++++-'])(
    'has a warning while the results are %s',
    async (pattern) => {
      const uptime = (await openNode()).plugin();
      const results = [...pattern.repeat(6)];

      uptime.watch('shop', () => results.shift() !== '-');
      await advance(results.length * 5_000);
      expect(uptime.warnings()).toMatchObject([{ name: 'flapping.shop' }]);

      await advance(200_000);
      expect(uptime.warnings()).toEqual([]);
    },
  );
});

test('the downtime of a failed change counts once, and announces nothing', async () => {
  const { plugin, announced } = await openNode();
  const services = plugin();
  services.watch('shop', () => true, { everyMs: 1_000 });
  await advance(120_000);
  await services.declare(undrained('changing'));
  await advance(40_000);

  const downtime = { forMs: 40_000, reason: 'it crashed' };
  const ready = undrained('ready').map((each) => ({ ...each, downtime }));
  await services.declare(ready);
  await services.declare(ready);

  expect(services.list()).toMatchObject([
    { state: 'up', forMs: 0, reason: 'it crashed', day: expect.closeTo(0.75) },
  ]);
  expect(announced).toEqual([]);
});

test.each([
  [{}, 'ready'],
  [{ drain: 'true' }, 'starting'],
])('with the tags %j, a service that restarts is published as %s', async (tags, condition) => {
  const { node, plugin } = await openNode(tags);
  const services = plugin();

  await services.declare([{ name: 'shop', condition: 'changing', isDrained: true }]);
  expect(node.list()).toMatchObject([{ condition }]);

  await services.declare([{ name: 'shop', condition: 'changing', isDrained: false }]);
  expect(node.list()).toMatchObject([{ condition: 'ready' }]);
});

test('repeating a declaration and its check is no change', async () => {
  const { plugin, changed } = await openNode();
  const tracker = plugin();
  const declare = (condition: ServiceDeclaration['condition']) => {
    tracker.watch('shop', () => true);
    return tracker.declare(undrained(condition));
  };
  await declare('ready');
  changed.mockClear();

  await declare('ready');
  expect(changed).not.toHaveBeenCalled();

  await declare('empty');
  expect(changed).toHaveBeenCalled();
});

test.each([
  ['/up', '/up'],
  ['/up?token=secret', undefined],
])('the health path %s is published as %s', async (healthPath, published) => {
  const { node, plugin } = await openNode();

  await plugin().declare([{ name: 'shop', condition: 'ready', isDrained: false, healthPath }]);

  expect(node.list()[0]?.healthPath).toBe(published);
});
