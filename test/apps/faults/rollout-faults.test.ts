// @module-tag nightly
// @module-tag needs/haproxy
// @module-tag needs/ss
import { afterAll, expect, type TestContext, test, vi } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { closeNats, Nat } from '../../harness/nat.ts';
import { freePort } from '../../harness/ports.ts';
import { BusySite, coordinator, type Moment, patient, webs } from './busy-site.ts';

// No request may be lost, except those in flight on a killed node. `settles` checks this.

// Each test has its own site and mostly waits. With more concurrency, the sites would starve each
// other while their agents start.
vi.setConfig({ maxConcurrency: 2, testTimeout: 900_000 });

const sites: BusySite[] = [];

afterAll(async () => {
  for (const site of sites) await site.tearDown();
  closeNats();
});

function newSite({ onTestFinished }: TestContext): BusySite {
  const site = new BusySite();
  sites.push(site);
  onTestFinished(() => site.close());
  return site;
}

test.concurrent('a node is killed in each phase, and no request is lost', async (context) => {
  const site = newSite(context);
  await site.open();
  let desired = 'first';

  // A step fails when it is interrupted twice, so that a third kill would never happen.
  for (const [version, phases] of [
    ['second', ['fetching', 'draining', 'before']],
    ['third', ['installing', 'after', 'first health check']],
    ['fourth', ['health check in use']],
  ] as const) {
    const [{ code }] = await Promise.all([
      site.release(version),
      site.killAt('web-1', ...phases.map((phase) => ['web-1', phase, version] as const)),
    ]);
    // The outcome depends on whether the node returns before the cluster declares it failed.
    if (code === 0) desired = version;
    await site.settles(desired);
  }

  // Kill the node while it is rolling back from a release that does not start.
  const [broken] = await Promise.all([
    site.release('broken', { livesMs: 0 }),
    site.killAt('web-1', ['web-1', 'after', desired]),
  ]);
  expect(broken.code).toBe(1);
  await site.settles(desired);

  // Kill the node while it is rolling back because another node has failed.
  site.fail('web-2', 'undone');
  const [undone] = await Promise.all([
    site.release('undone'),
    site.killAt('web-1', ['web-1', 'after', desired]),
  ]);
  expect(undone.code).toBe(1);
  await site.settles(desired);
});

test.concurrent('the coordinator is killed in each phase and resumes, and no request is lost', async (context) => {
  const site = newSite(context);
  await site.open();
  const resultAfterKills = async (version: string, ...moments: readonly Moment[]) => {
    await Promise.all([site.release(version), site.killAt(coordinator, ...moments)]);
    return site.resultOf(version);
  };

  const good = await resultAfterKills(
    'good',
    ['web-1', 'fetching', 'good'],
    ['web-1', 'before', 'good'],
    ['web-1', 'after', 'good'],
    ['web-1', 'first health check', 'good'],
    ['web-1', 'health check in use', 'good'],
    [coordinator, 'after', 'good'],
  );
  expect(good, site.report()).toBe('succeeded');
  await site.settles('good');

  // The release fails on web-2, which rolls itself back. The coordinator then rolls back web-1.
  site.fail('web-2', 'bad');
  const bad = await resultAfterKills(
    'bad',
    ['web-1', 'installing', 'bad'],
    ['web-1', 'draining', 'bad'],
    ['web-2', 'after', 'good'],
    ['web-1', 'after', 'good'],
  );
  expect(bad, site.report()).toBe('failed');
  await site.settles('good');
});

test.concurrent('nodes converge without losing requests after a partition with a deploy on each side, and after a cluster-wide power loss', async (context) => {
  const site = newSite(context);
  const relays = new Map<string, Nat>();
  const addresses = new Map<string, string>();
  for (const name of webs) {
    const outside = await freePort();
    relays.set(name, await Nat.start(outside, (await site.ports(name)).gossip));
    addresses.set(name, `127.0.0.1:${outside}`);
  }
  const seeds = [...addresses.values()];
  await site.open((name) => ({ advertise: addresses.get(name) ?? '', seeds }));
  const { gossip } = await site.ports('web-3');
  const part = (isParted: boolean) => {
    for (const [name, relay] of relays) {
      relay.isCut = isParted && name === 'web-3';
      relay.refused = new Set(isParted ? [gossip] : []);
      relay.refusedPid = site.agent('web-3').process.pid;
    }
  };
  const sees = (name: string, ...statuses: readonly string[]) =>
    eventually(
      async () => expect(Object.values(await site.agent(name).statuses())).toEqual(statuses),
      patient,
    );

  part(true);
  await sees('web-3', 'failed', 'failed', 'alive');
  for (const name of ['web-1', 'web-2']) await sees(name, 'alive', 'alive', 'failed');
  await site.deploy('web-1', 'older', '-to=role=web', '-batch=1');
  // This needs -allow-downtime, because web-3 is the last server on its side of the partition and
  // cannot know that HAProxy is using the others.
  const newer = ['shop', 'newer', site.writeRelease('newer'), '-to=role=web', '-allow-downtime'];
  // No balancer is on that side, so none can confirm that visitors reach the new version.
  expect(await site.run('web-3', 'deploy', ...newer)).toMatchObject({
    code: 1,
    result: { result: 'incomplete', code: 'traffic_unconfirmed' },
  });
  expect(await site.answers(...webs)).toEqual(['older hello', 'older hello', 'newer hello']);
  part(false);

  await site.settles('newer');

  // Power fails while one node has the new release, one is updating, and one has the old release.
  // No requests are sent until power is restored.
  const deploying = site.release('next');
  const resume = await site.hold('web-2', 'after', 'next');
  await site.traffic.stop();
  expect(site.traffic.failures, site.report()).toEqual([]);

  await Promise.all([site.cutPower(...webs), site.haproxy.kill()]);
  resume(500);
  await site.haproxy.start();
  await site.startShops(...webs);
  await site.serves('next hello', 'web-1', 'web-2');
  await site.serves('newer hello', 'web-3');
  await site.startTraffic();
  await site.start(webs);
  await deploying;

  // A coordinator that is down for half a minute abandons the rollout.
  await site.settles((await site.resultOf('next')) === 'succeeded' ? 'next' : 'newer');
});
