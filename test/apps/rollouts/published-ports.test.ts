// @module-tag nightly
// @module-tag needs/haproxy
// HAProxy follows the ports of an app. See docs/reference/app-runtime.md, "Ports".

import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { call, tserf } from '../../harness/agents.ts';
import { Haproxy } from '../../harness/haproxy.ts';
import { freePort } from '../../harness/ports.ts';
import { Traffic } from '../../harness/traffic.ts';
import { balancer, drain, Fleet } from './fleet.ts';

const fleet = new Fleet();
const haproxy = new Haproxy(fleet.dir, { service: 'shop', select: undefined, port: undefined });
const webs = ['web-1', 'web-2'];
const portOf = async (name: string) => (await fleet.ports(name)).shop;
const rpc = () => `-rpc-addr=${fleet.agent('web-1').rpc}`;

async function reloadWith(port: number): Promise<void> {
  const file = `${fleet.path('web-1')}.json`;
  const config = JSON.parse(readFileSync(file, 'utf8'));
  config.handlers[0].with.apps.shop.port = port;
  writeFileSync(file, JSON.stringify(config));
  expect((await call(tserf, 'reload', rpc())).code).toBe(0);
}

async function expectPort(port: number): Promise<void> {
  expect(new Set(await haproxy.ports())).toEqual(new Set([port, await portOf('web-2')]));
  expect((await call(tserf, 'deploy', 'status', 'shop', rpc())).stdout).toMatch(`port ${port}`);
}

beforeAll(async () => {
  await haproxy.start();
  await fleet.startBalancer({ handlers: [haproxy.plugin] });
  for (const name of webs) {
    const port = await portOf(name);
    const after = (await fleet.restartCommand(name)).replace(` ${port} `, ' $PORT ');
    const commands = { port, after, drain, health: '/', health_timeout: '10s' };
    await fleet.startWeb(name, { commands, greeting: { health: undefined } });
  }
  await fleet.meet(balancer, ...webs);
  await fleet.deploy(balancer, '1');
});

afterAll(() => fleet.tearDown());

test('the pool has the port that the app runs with, and no request fails while it changes', async () => {
  const before = await portOf('web-1');
  const next = await freePort();
  await expectPort(before);
  const traffic = new Traffic(haproxy.port);

  await reloadWith(next);
  await expectPort(before);

  const broken = fleet.writeRelease('2', { livesMs: 0 });
  const failed = await fleet.run(balancer, 'deploy', 'shop', '2', broken, '-to=name=web-1');
  expect(JSON.stringify(failed)).toMatch('rolled back to 1');
  await expectPort(before);

  const restarted = await fleet.run(balancer, 'deploy', 'restart', 'shop');
  expect(restarted.code, fleet.report(restarted)).toBe(0);
  await expectPort(next);

  await traffic.stop();
  expect(traffic.failures).toEqual([]);
  expect((await fleet.run(balancer, 'status')).result.services).toMatchObject([{ state: 'ok' }]);
});
