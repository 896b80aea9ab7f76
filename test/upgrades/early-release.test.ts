// @module-tag nightly
// @module-tag needs/debian-servers
// @module-tag needs/history
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { on } from '../harness/laptop.ts';
import { releasedClone, releasedPackage, thisClone } from '../harness/released.ts';
import {
  patiently,
  processesOn,
  pushedPath,
  reportsOf,
  ShopCluster,
  untilServed,
  untilVersions,
  withVisitors,
} from './shop-cluster.ts';

/*
 * An operator upgrades two servers from 58231df8, whose agents cannot work with today's, so all of
 * them change together. The tests build on each other.
 */

const hosts = ['web-1', 'web-2'];
const allHosts = [...hosts, 'web-3'];
const cluster = new ShopCluster();
const { laptop } = cluster;
const tserf = cluster.cli(thisClone);
const setup = 'setup ssh://root@web-1 ssh://root@web-2 -config=server';

let reportsBefore: Record<string, unknown>;
let processesBefore: string[];

const migrationsOf = (app: string, servers: readonly string[]) =>
  servers
    .flatMap((host) => on(host, `cat /var/lib/tserf-apps/${app}/shared/data/* || true`).split('\n'))
    .filter(Boolean)
    .sort();

const untilReportsAre = (expected: Record<string, unknown>) =>
  eventually(async () => expect(await reportsOf(tserf)).toMatchObject(expected), patiently);

beforeAll(async () => {
  const released = await releasedClone('58231df8');
  await releasedPackage(released, 'deb');
  await buildRelease();
  await cluster.addServers(...hosts);
  const old = cluster.cli(released);
  await old(`${setup} -install=caddy -trust-domain=production`);
  await cluster.setToken(old, 'swordfish');
  await old('deploy shop 1 app');
  await old('deploy shop 2 app');
  await old('deploy restart shop');
  await old('deploy admin 1 app');
  await old('deploy stop admin');
  await cluster.push(old, 'Closed on Sundays');
  await cluster.revokeBob(old);
  await untilServed('2', 'swordfish', hosts);

  // That commit's history gave a restart a made-up version.
  const reports = JSON.stringify(await eventually(() => reportsOf(old), patiently));
  reportsBefore = JSON.parse(reports.replaceAll('"version":"current"', '"version":null'));
  processesBefore = processesOn(hosts);
  // This is the command in that commit's guide to backups, without the encryption.
  for (const host of hosts)
    await laptop.run(`ssh root@${host} 'cd /; tar -cz etc/tserf etc/tserf-control/units var/lib/tserf \
      var/lib/tserf-apps/*/shared var/lib/caddy || test $? = 1' > ${host}.tar.gz`);
}, 1_800_000);

afterAll(() => cluster.remove());

test('after tserf setup, everything is as it was, and no visitor has noticed', () =>
  withVisitors(async () => {
    await tserf(setup);

    await untilVersions(tserf, [thisClone.version, thisClone.version]);
    await untilReportsAre(reportsBefore);
    await untilServed('2', 'swordfish', hosts);
    expect(processesOn(hosts)).toEqual(processesBefore);
    expect(await tserf(setup)).toMatch(/web-1: no changes.*web-2: no changes/s);
  }));

test('the stop and the revocation are in force', async () => {
  expect(await tserf('deploy admin 2 app', 1)).toContain('-start');
  expect(migrationsOf('admin', hosts)).toEqual(['1']);
  expect(await tserf('deploy shop 3 app -identity=bob', 1)).toContain('revoked');
});

test('a third server gets the release, the secret, the file and the stop, and serves', () =>
  withVisitors(async () => {
    await cluster.addServers('web-3');

    expect(await tserf('setup ssh://root@web-3 -config=server')).toContain('secret grant shop');
    await tserf('secret grant shop -new-recipients=accept');

    await untilServed('2', 'swordfish', allHosts);
    await eventually(() => reportsOf(tserf), patiently);
    // The shop is from before private releases, also on the new server.
    await eventually(async () => {
      expect(await tserf('status', 1)).toMatch(/web-3.*shop has secrets, and every user/);
    }, patiently);
    for (const host of allHosts)
      expect(on(host, 'stat -c %a /var/lib/tserf-apps/shop/releases/2')).toBe('755');
    expect(on('web-3', `cat ${pushedPath}`)).toBe('Closed on Sundays');
    expect(await tserf('deploy status admin')).toMatch(/stopped by ada.*in sync on 3 of 3/);
    expect(processesOn(['web-3']).join()).not.toContain('admin');
    expect(migrationsOf('shop', allHosts)).toEqual(['1', '2']);
    expect(processesOn(hosts)).toEqual(processesBefore);
  }));

test('an old release is intact, and a rollback to it works', () =>
  withVisitors(async () => {
    await tserf('deploy status shop -verify');

    await tserf('deploy rollback shop 1');

    await untilServed('1', 'swordfish', allHosts);
  }));

test('deploys, secrets, pushes and a start work, and outlast a restart of the agents', () =>
  withVisitors(async () => {
    await tserf('deploy shop 3 app');
    await untilServed('3', 'swordfish', allHosts);
    await cluster.setToken(tserf, 'marlin');
    await cluster.push(tserf, 'Open on Sundays');
    await tserf('deploy start admin');
    const reports = await eventually(() => reportsOf(tserf), patiently);

    for (const host of allHosts) on(host, 'systemctl restart tserf');

    await eventually(async () => expect(await reportsOf(tserf)).toEqual(reports), patiently);
    await untilServed('3', 'marlin', allHosts);
    for (const host of allHosts) {
      expect(on(host, `cat ${pushedPath}`)).toBe('Open on Sundays');
      expect(processesOn([host]).join()).toContain('admin');
    }
  }));

test('the old backups restore onto new servers', async () => {
  const spares = ['spare-1', 'spare-2'];
  for (const host of allHosts) on(host, "systemctl stop tserf 'tserf-app-*'");
  await cluster.addServers(...spares);

  // These are the steps in docs/guides/backup.md.
  await laptop.run('mv server/hosts/web-1 server/hosts/spare-1');
  for (const n of [1, 2]) laptop.write(`server/hosts/spare-${n}/name.yaml`, `node_name: web-${n}`);
  await laptop.run('rm config/tserf/cluster');
  await laptop.run(`sed -i -E 's/@web-([12])"/@spare-\\1"/' config/tserf/cluster-servers`);
  await tserf(`${setup.replaceAll('web', 'spare')} -install=caddy -trust-domain=production`);
  for (const spare of spares) on(spare, 'systemctl stop tserf caddy && rm -r /var/lib/tserf');
  for (const n of [1, 2])
    await laptop.run(
      `ssh root@spare-${n} tar -xzC / --exclude=etc/tserf/agent.yaml < web-${n}.tar.gz`,
    );
  for (const spare of spares) on(spare, 'tserf init > /dev/null && systemctl start caddy tserf');

  await untilServed('2', 'swordfish', spares, 'spare-1');
  // A backup has no releases, so each node has installed the app again.
  const reinstalled = { action: 'reconcile', resource: 'shop', version: '2', result: 'succeeded' };
  await untilReportsAre({
    ...reportsBefore,
    history: [...(reportsBefore['history'] as unknown[]), reinstalled, reinstalled],
  });
  for (const spare of spares) expect(on(spare, `cat ${pushedPath}`)).toBe('Closed on Sundays');
  expect(processesOn(spares).join()).not.toContain('admin');
  expect(migrationsOf('shop', spares)).toEqual(['1', '2']);

  await tserf('deploy rollback shop 1');
  await untilServed('1', 'swordfish', spares, 'spare-1');
});
