// @module-tag ci
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readStatus } from '@tserf/agent/experimental';
import { defineHandler, z } from '@tserf/agent/plugin';
import { TestCluster, type TestNode, TestOperator, waitFor } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { command as maintenance } from '../src/commands/maintenance.js';
import { command as retire } from '../src/commands/retire.js';

/** The `shop` service, which is down while the node's directory contains the file `broken`. */
const shop = defineHandler({
  name: 'shop',
  options: z.object({ dir: z.string() }),
  setup({ services, options, self }) {
    const check = () => !existsSync(join(options.dir, 'broken'));
    services.watch('shop', check, { everyMs: 100, failures: 1, recoveries: 1, assumeUp: true });
    return {
      onRetire() {
        if (existsSync(join(options.dir, 'stuck'))) throw new Error('it is stuck');
        return [`stopped with drain=${self.tags['drain']}`];
      },
    };
  },
});

const ada = new TestOperator('ada');

function start(nodes: readonly string[], operators?: readonly TestOperator[]) {
  return TestCluster.start(shop, {
    nodes,
    optionsFor: ({ dir }) => ({ dir }),
    ...(operators && { operators }),
  });
}

const seenBy = (node: TestNode, name: string) => node.members.find((each) => each.name === name);

test('maintenance drains a node across restarts, does not count as downtime, and can be ended early', async () => {
  await using cluster = await start(['web-1', 'web-2'], [ada]);
  const one = cluster.node('web-1');
  const two = cluster.node('web-2');
  const run = (...args: string[]) => invokeCommand(maintenance, args, { env: one.env(ada) });

  const started = await run('web-2', '-for', '1h', '-reason', 'kernel upgrade');
  expect(started).toMatchObject({ code: 0, stdout: expect.stringContaining('It is drained.') });
  expect(seenBy(one, 'web-2')?.tags).toMatchObject({
    drain: 'true',
    maintenance: expect.any(String),
  });
  expect((await run('list')).stdout).toMatch(/web-2 +maintenance +ada .* kernel upgrade/);
  expect((await readStatus(one.client)).status.nodes).toContainEqual(
    expect.objectContaining({ name: 'web-2', state: 'maintenance' }),
  );
  expect(two.auditLog).toMatchObject([
    { action: 'maintenance', resource: 'web-2', signer: 'ada', result: 'accepted' },
  ]);
  expect(one.timeline).toMatchObject([{ by: 'ada', nodes: ['web-2'] }]);

  expect(await run('web-1')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(
      'web-1 is the last node that serves shop (web-2 is in maintenance)',
    ),
  });

  await two.stop();
  writeFileSync(join(two.dir, 'broken'), '');
  await two.start();
  expect(seenBy(one, 'web-2')?.tags['drain']).toBe('true');
  await waitFor(async () => (await two.services())[0]?.state === 'down');
  const [broken] = await two.services();
  expect(broken?.lastHour).not.toContain('0');
  expect(broken?.day ?? 1).toBe(1);

  const time = expect.stringMatching(/Z$/);
  expect(JSON.parse((await run('list', '-format=json')).stdout)).toEqual([
    {
      node: 'web-2',
      type: 'maintenance',
      by: 'ada',
      at: time,
      until: time,
      reason: 'kernel upgrade',
    },
  ]);
  expect(JSON.parse((await run('end', 'web-2', '-format=json')).stdout)).toEqual({
    ok: true,
    node: 'web-2',
    live: true,
    drained: false,
    behind: [],
    not_serving: ['shop'],
    stored_on: 2,
    problems: [],
    unreached: [],
  });
  expect(seenBy(one, 'web-2')?.tags['drain']).toBeUndefined();
  await waitFor(async () => (await two.services())[0]?.lastHour.includes('0'));
});

test('the end of maintenance says why the node has not caught up', async () => {
  const lagging = defineHandler({
    name: 'lagging',
    async setup({ services }) {
      await services.declare([
        { name: 'shop', condition: 'ready', isDrained: false, standing: { behindOn: ['shop'] } },
      ]);
      services.warn('behind', 'shop is on 1 instead of 2: no compiler');
      return {};
    },
  });
  await using cluster = await TestCluster.start(lagging, { nodes: ['solo'] });
  const env = cluster.node('solo').env();
  await invokeCommand(maintenance, ['solo', '-allow-downtime'], { env });

  expect(await invokeCommand(maintenance, ['end', 'solo'], { env })).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('keeps trying.\n  shop is on 1 instead of 2: no compiler\n'),
  });
});

test('maintenance says when the node keeps its visitors, because no other has the app', async () => {
  const app = defineHandler({
    name: 'app',
    async setup({ services }) {
      await services.declare([
        { name: 'shop', condition: 'ready', isDrained: false, version: '1' },
        { name: 'shop.example.com', condition: 'ready', isDrained: false, version: '1' },
        { name: 'shop.worker', owner: 'shop', condition: 'ready', isDrained: false, version: '1' },
        { name: 'blog', condition: 'ready', isDrained: false, version: '1' },
      ]);
      const servers = [{ node: 'web-2', state: 'used' }] as const;
      services.watchPool('proxy', () => ({ service: 'blog', state: 'up', servers }));
      return {};
    },
  });
  await using cluster = await TestCluster.start(app, { nodes: ['web-1', 'web-2'] });
  const env = cluster.node('web-2').env();
  const drain = async (node: string) =>
    (await invokeCommand(maintenance, [node, '-allow-downtime'], { env })).stdout;

  expect(await drain('web-1')).not.toContain('visitors');
  const named = (await drain('web-2')).match(/\S+(?= may still get visitors there)/g);
  expect(named?.sort()).toEqual(['blog', 'shop', 'shop.example.com']);
});

test('maintenance expires automatically, and needs no signature without operators', async () => {
  await using cluster = await start(['solo']);
  const solo = cluster.node('solo');

  await invokeCommand(maintenance, ['solo', '-for=5s', '-allow-downtime'], { env: solo.env() });

  expect(solo.log).toContainEqual(expect.stringContaining('Maintenance of solo until'));
  await waitFor(() => Object.keys(solo.member.tags).length === 0);
});

test('a retired node leaves and refuses to start, but a new machine can take its name', async () => {
  await using cluster = await start(['web-1', 'web-2'], [ada]);
  const one = cluster.node('web-1');
  const two = cluster.node('web-2');
  const names = async () => (await readStatus(one.client)).status.nodes.map(({ name }) => name);

  const retired = await invokeCommand(retire, ['web-2'], { env: two.env(ada) });

  expect(retired).toMatchObject({ code: 0, stdout: expect.stringContaining('tserf keys rotate') });
  expect(retired.stdout).toContain('shop: stopped with drain=true');
  await waitFor(() => seenBy(one, 'web-2') === undefined);
  expect(await names()).toEqual(['web-1']);
  await two.stop();
  await expect(two.start()).rejects.toMatchObject({ code: 'RETIRED' });

  rmSync(join(two.dir, '.agent', 'data'), { recursive: true });
  await two.start();
  await waitFor(async () => (await names()).includes('web-2'));
  expect(two.member).toMatchObject({ status: 'alive', tags: {} });
});

test('a node that cannot stop its apps fails the command, and tries again when it starts', async () => {
  await using cluster = await start(['web-1', 'web-2'], [ada]);
  const two = cluster.node('web-2');
  writeFileSync(join(two.dir, 'stuck'), '');

  const retired = await invokeCommand(retire, ['web-2'], { env: cluster.node('web-1').env(ada) });

  expect(retired).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('Problem: shop: it is stuck'),
  });
  await two.stop();
  rmSync(join(two.dir, 'stuck'));
  await Promise.allSettled([two.start()]);
  await waitFor(() => two.log.some((line) => line.includes('shop: stopped with drain=true')));
});

test('a node that was retired while offline is removed again when it returns', async () => {
  await using cluster = await start(['web-1', 'web-2'], [ada]);
  const one = cluster.node('web-1');
  const two = cluster.node('web-2');
  await two.leave();
  await waitFor(() => seenBy(one, 'web-2')?.status !== 'alive');

  const retired = await invokeCommand(retire, ['web-2', '-format=json'], { env: one.env(ada) });
  expect(JSON.parse(retired.stdout)).toMatchObject({
    ok: true,
    removed: true,
    shutdown: 'offline',
    stored_on: 1,
  });

  // On a slow machine, the node may leave again before it has finished starting.
  await Promise.allSettled([two.start()]);
  await waitFor(() => two.log.some((line) => line.includes('ada has retired this node')));
  await waitFor(() => two.log.some((line) => line.includes('shop: stopped')));
  await waitFor(() => seenBy(one, 'web-2') === undefined);
});
