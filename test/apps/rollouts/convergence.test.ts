// @module-tag nightly
// @module-tag needs/haproxy
// Three web servers behind HAProxy, under load. See docs/internals/protocol/rollouts.md,
// "Reconciliation".

import { once } from 'node:events';
import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { closeNats, Nat } from '../../harness/nat.ts';
import { freePort } from '../../harness/ports.ts';
import { balancer, drain, Fleet } from './fleet.ts';

const fleet = new Fleet();
const webs = ['web-1', 'web-2', 'web-3'];
/** All traffic to web-3 passes through this relay. */
let firewall: Nat;

beforeAll(async () => {
  await fleet.haproxy.start();
  await fleet.startBalancer({ handlers: [fleet.haproxy.plugin] });
  const outside = await freePort();
  firewall = await Nat.start(outside, (await fleet.ports('web-3')).gossip);
  const settings = { shop: { drain }, seeds: [fleet.agent(balancer).gossip] };
  await Promise.all([
    fleet.startWeb('web-1', settings),
    fleet.startWeb('web-2', settings),
    fleet.startWeb('web-3', { ...settings, advertise: `127.0.0.1:${outside}` }),
  ]);
  await fleet.meet(balancer, ...webs);
  await fleet.deploy(balancer, '1.0', '-to=role=web', '-canary=0', '-batch=3');
});

afterAll(async () => {
  closeNats();
  await fleet.tearDown();
});

test('a machine that is recreated with its name and address gets no request before it has the release', () =>
  fleet.losesNoRequest(async (traffic) => {
    const { shop: port } = await fleet.ports('web-2');
    const web2 = fleet.hold('web-2');
    await traffic.excuse(async () => {
      await fleet.cutPower('web-2');
      fleet.wipe('web-2');
      await fleet.start(['web-2']);
    });
    await fleet.until(async () => {
      expect(await fleet.tagsOf('web-2')).toMatchObject({ drain: 'shop' });
      expect(await fleet.haproxy.ports()).not.toContain(port);
    });

    // Simulate a web server with an empty document root, which would pass HAProxy's check.
    const empty = createServer((_, response) => response.writeHead(404).end());
    onTestFinished(() => void empty.close());
    await once(empty.listen(port, '127.0.0.1'), 'listening');
    await web2.reached();
    await fleet.waitForResponses(traffic, 30);
    empty.close();
    web2.release();

    await fleet.serves('1.0 hello', 'web-2');
    await fleet.until(async () => expect(await fleet.haproxy.ports()).toContain(port));
  }));

test('a node whose TCP port was blocked during a deploy starts reconciling within a minute', () =>
  fleet.losesNoRequest(async () => {
    firewall.blocked = 'tcp';
    const done = await fleet.release('1.1');

    expect(done, fleet.report(done)).toMatchObject({ code: 1, result: { result: 'incomplete' } });
    expect(done.result.nodes).toMatchObject([
      { name: 'web-1', state: 'done' },
      { name: 'web-2', state: 'done' },
      { name: 'web-3', state: 'unreachable' },
    ]);
    expect(await fleet.answers('web-3')).toEqual(['1.0 hello']);

    firewall.blocked = undefined;
    const isCurrent = async () => expect(await fleet.answers('web-3')).toEqual(['1.1 hello']);
    await fleet.until(isCurrent, { withinMs: 60_000 });
    await fleet.areInService(...webs);
  }));

test('a node that dies while waiting for its turn is skipped and reported, and the deploy continues', () =>
  fleet.losesNoRequest(async (traffic) => {
    const canary = fleet.hold('web-1');
    const deploying = fleet.release('1.2');
    await canary.reached(deploying);

    await traffic.excuse(async () => {
      await fleet.cutPower('web-2');
      await fleet.until(async () =>
        expect(await fleet.agent(balancer).statuses()).toMatchObject({ 'web-2': 'failed' }),
      );
    });
    canary.release();

    const done = await deploying;
    expect(done.code, fleet.report(done)).toBe(0);
    expect(done.result.nodes).toMatchObject([
      { name: 'web-1', state: 'done' },
      { name: 'web-2', state: 'skipped', reason: 'it has failed' },
      { name: 'web-3', state: 'done' },
    ]);
    expect(await fleet.answers('web-1', 'web-3')).toEqual(['1.2 hello', '1.2 hello']);
  }));
