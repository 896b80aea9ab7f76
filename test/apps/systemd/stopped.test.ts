// @module-tag nightly
// @module-tag needs/debian-servers
import { expect, test } from 'vitest';
import { powerOn } from '../../harness/debian-servers.ts';
import { docker } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { shop, soon, useAppServer } from './app-server.ts';

/* `tserf deploy stop` and `start`, for an app with a worker and a job. The tests build on each other. */

const { sh, deploy, container } = useAppServer();

const idle = 'echo "$DEPLOY_VERSION $TOKEN" >> data/starts; [ ! -e data/broken ]; sleep infinity';
const definition = {
  run: { web: idle, worker: 'sleep infinity' },
  jobs: {
    report: { cron: '* * * * *', run: '[ -e data/quick ] || sleep infinity' },
  },
  shared: ['data'],
};
const data = `${shop}/shared/data`;
const processes = () => sh("stat -c %U /proc/[0-9]* 2>&1 | grep '^tserf-app-shop' || true");
const output = (command: string) => sh(`${command} 2>&1`);
const untilJobRuns = () =>
  eventually(() => sh('test -d /run/tserf-apps/shop/job.report'), { ...soon, withinMs: 120_000 });

test('a stop ends the processes and a running job, and the status says who asked for it', async () => {
  await deploy(definition);
  await untilJobRuns();

  expect(await output('tserf deploy stop shop')).toContain('shop has stopped on 1 node');

  expect(await processes()).toBe('');
  expect(await sh('tserf status')).toMatch(
    /^shop and shop.worker are stopped;.*\nshop +1 +0\/1 serving +stopped by root\S* [\d.]+ s ago\n/s,
  );
  expect(await sh('tserf deploy status shop')).toMatch(
    /^shop: stopped by .*\n +web-1 +1 +stopped$/,
  );
  expect(await sh('tserf deploy jobs shop')).toMatch(/report .* the app is stopped/);
  expect(await sh('tserf history')).toMatch(/stop shop +succeeded/);
});

test('commands still run, but neither a secret, a restart nor a reboot starts the app', async () => {
  await sh('tserf run shop touch data/quick; tserf run shop -job=report');
  const set = 'echo swordfish | tserf secret set -new-recipients=accept shop TOKEN';
  expect(await output(set)).toContain('shop is stopped, so the change applies when it starts');
  expect(await sh('tserf run shop printenv TOKEN')).toContain('swordfish');
  await expect(output('tserf deploy restart shop')).rejects.toThrow('tserf deploy start shop');

  docker('exec', '--detach', container(), 'systemctl', 'reboot');
  await powerOn(container());
  await eventually(() => sh('tserf deploy status shop'), soon);

  expect(await processes()).toBe('');
  expect(await sh('tserf status')).toContain('stopped by');
  expect(await sh(`cat ${data}/starts`)).toBe('1');
});

test('a start that fails leaves the app stopped, and one that works applies the secret', async () => {
  await sh('tserf run shop touch data/broken');
  await expect(output('tserf deploy start shop')).rejects.toThrow('(it is stopped again)');
  expect(await processes()).toBe('');
  // Going back has restored the release's readers, but not the absence of the secret.
  const onlyWarning = /^web-1 has a warning.*stopped by.*\n\nweb-1: readable-releases: [^\n]*$/s;
  await eventually(async () => expect(await sh('! tserf status')).toMatch(onlyWarning), soon);
  await sh('tserf run shop rm data/broken');

  expect(await output('tserf deploy start shop')).toContain('Start of shop succeeded on 1 node');

  expect(await sh(`tail -n 1 ${data}/starts`)).toBe('1 swordfish');
  expect(await sh('tserf deploy status shop')).not.toContain('stopped');
  await eventually(
    async () => expect(await sh('tserf status')).toMatch(/shop.worker are up/),
    soon,
  );
});

test('a stop ends a job and disables a dead process, although the cache directory was deleted', async () => {
  await sh(`rm ${data}/quick`);
  await untilJobRuns();

  await sh(`systemctl stop 'tserf-app-run-*'; rm -r ${shop}/cache; tserf deploy stop shop`);

  expect(await processes()).toBe('');
  expect(await sh('ls /etc/systemd/system/multi-user.target.wants')).not.toContain('shop');
});

test('a deploy is refused and migrates nothing, unless it has -start', async () => {
  await sh('tserf deploy stop shop');
  const migrating = { ...definition, migrate: 'touch data/migrated' };

  await expect(deploy(migrating)).rejects.toThrow(/shop was stopped by .* nothing was changed/);

  expect(await sh(`ls ${data}`)).not.toContain('migrated');
  expect(await processes()).toBe('');
  const dryRun = await output('! tserf deploy shop 2 ./release -dry-run');
  expect(dryRun).toMatch(/would change\n +~ tserf.yaml\n.*would be refused/s);

  const started = await output('tserf deploy shop 2 ./release -start');

  expect(started).toMatch(/shop was stopped by .* This starts it/);
  expect(await sh(`ls ${data}`)).toContain('migrated');
  expect(await processes()).not.toBe('');
});

test('a stop ends processes and a job whose scripts were deleted', async () => {
  await untilJobRuns();

  await sh(`rm ${shop}/control/run.* ${shop}/control/job.*; tserf deploy stop shop`);

  expect(await processes()).toBe('');
});

test('after a stopped app was removed, its first deploy needs no flag', async () => {
  await sh('tserf deploy remove shop -yes');
  expect(await processes()).toBe('');

  await deploy(definition);

  expect(await processes()).not.toBe('');
});

test('a slow stop says what it waits for, and nothing claims that the worker has ended', async () => {
  const worker = "trap 'sleep 40; exit' TERM; sleep infinity & wait";
  await deploy({ ...definition, run: { ...definition.run, worker }, stop_timeout: '60s' });

  const interrupted = await sh(
    'timeout --foreground -s INT 18 tserf deploy stop shop 2>&1 || true',
  );

  expect(interrupted).toMatch(/: still stopping\n.*The stop is in force, but shop may still be/);
  expect(await sh('tserf deploy status shop || true')).toMatch(/ worker +(running|[\d.]+ [kM]B)/);
  expect(await sh('tserf status || echo "exit $?"')).toMatch(/but still run.*exit 1/s);
  expect(await output('tserf deploy stop shop')).toContain('shop has stopped on 1 node');
});
