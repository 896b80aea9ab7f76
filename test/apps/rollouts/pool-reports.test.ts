// @module-tag nightly
// @module-tag needs/haproxy
// What HAProxy does with two web servers decides about deploys and the status. See
// docs/internals/protocol/pools.md.

import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { call, tserf } from '../../harness/agents.ts';
import { get, Traffic } from '../../harness/traffic.ts';
import { balancer, Fleet } from './fleet.ts';

const fleet = new Fleet();
const webs = ['web-1', 'web-2'];

/** HAProxy connects to this address, and the health check to 127.0.0.1. */
const host = '127.0.0.2';
const drainMs = 15_000;

/** HAProxy also rejects the releases that have `unwelcome` in their name. */
const startHaproxy = () =>
  fleet.haproxy.start(
    (config) => `${config}  option httpchk GET /\n  http-check expect ! string unwelcome\n`,
  );

function release(version: string, { alsoOn = [host], flags = [] as string[] } = {}) {
  const source = fleet.writeRelease(version, { alsoOn });
  return fleet.run('web-2', 'deploy', 'shop', version, source, '-to=role=web', ...flags);
}

async function succeeds(deploying: ReturnType<typeof release>): Promise<void> {
  const done = await deploying;
  expect(done.code, fleet.report(done)).toBe(0);
}

async function fails(deploying: ReturnType<typeof release>, reason: RegExp): Promise<void> {
  const done = await deploying;
  expect(done.code, fleet.report(done)).toBe(1);
  expect(JSON.stringify(done)).toMatch(reason);
}

function statusBecomes(state: string, reason?: RegExp): Promise<void> {
  return fleet.until(async () => {
    const { code, result } = await fleet.run('web-2', 'status');
    expect(result.services).toMatchObject([{ state }]);
    if (reason === undefined) return;
    expect(code).not.toBe(0);
    expect(
      (await call(tserf, 'status', `-rpc-addr=${fleet.agent('web-2').rpc}`)).stdout.replace(
        /\s+/g,
        ' ',
      ),
    ).toMatch(reason);
  });
}

/** Starts a deploy, and ends the balancer's agent while web-1 is drained. */
async function releaseWithout(version: string, endAgent: () => Promise<unknown>) {
  const web1 = fleet.hold('web-1');
  const deploying = release(version);
  await web1.reached(deploying);
  await endAgent();
  web1.release();
  return deploying;
}

beforeAll(async () => {
  await startHaproxy();
  await fleet.startBalancer({ handlers: [fleet.haproxy.plugin] });
  const shop = { drain: `${drainMs}ms`, healthy_for: '1ms', health_timeout: '15s' };
  await Promise.all(webs.map((name) => fleet.startWeb(name, { host, shop })));
  await fleet.meet(balancer, ...webs);
  await succeeds(release('1', { flags: ['-canary=0', '-batch=2'] }));
});

beforeEach(async () => {
  await statusBecomes('ok');
  await fleet.until(async () => expect(await fleet.haproxy.ports()).toHaveLength(2));
});

afterAll(() => fleet.tearDown());

test('a drain ends with the last request', () =>
  fleet.losesNoRequest(async () => {
    const startMs = performance.now();
    await succeeds(release('2'));
    expect(performance.now() - startMs).toBeLessThan(2 * drainMs);
  }));

test('a release that listens only on 127.0.0.1 fails at the canary, with that hint', () =>
  fleet.losesNoRequest(() =>
    fails(release('local', { alsoOn: [] }), /listens only on localhost.*rolled back/),
  ));

test("a release that fails only HAProxy's check fails at the canary", () =>
  fleet.losesNoRequest(() =>
    fails(release('unwelcome-1'), /haproxy on balancer rejects it: Layer7.*rolled back/),
  ));

test('a dead HAProxy and rejected servers are outages, and neither blocks a repair', async () => {
  await fleet.haproxy.kill();
  await statusBecomes('outage', /haproxy on balancer is not running/);
  await fails(release('unwelcome-2'), /incomplete.*haproxy on balancer is not running/);

  await startHaproxy();
  await statusBecomes('outage', /haproxy on balancer: Layer7/);
  await succeeds(release('fix'));
  expect(await get(fleet.haproxy.port)).toBe('fix hello');
});

test("if the balancer's agent crashes, the last server in the pool is not restarted", async () => {
  await fleet.losesNoRequest(() =>
    fails(
      releaseWithout('3', () => fleet.agent(balancer).kill()),
      /web-2 is the last node.*start the agent on balancer/,
    ),
  );
  await statusBecomes('unknown', /haproxy on balancer is silent/);
  await fleet.startBalancer();
});

test("if the balancer's agent shuts down, the deploy is incomplete, and the site stays up", async () => {
  const traffic = new Traffic(fleet.haproxy.port, { everyMs: 50 });
  await fails(
    releaseWithout('4', () => {
      const { process } = fleet.agent(balancer);
      process.signal('SIGINT');
      return process.exited;
    }),
    /incomplete.*haproxy on balancer/,
  ).finally(() => traffic.stop());

  // Nothing drains the servers any more, so a request in progress may be cut off.
  expect(traffic.failures.filter((failure) => !failure.endsWith('502'))).toEqual([]);
  expect(await fleet.haproxy.ports()).toHaveLength(2);
});
