// @module-tag nightly
// @module-tag needs/debian-servers
// One server under load, with HAProxy in front of its app. The tests build on each other.

import { beforeAll, expect, test } from 'vitest';
import { powerOn } from '../../harness/debian-servers.ts';
import { docker } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { shop, soon, useAppServer } from './app-server.ts';

const haproxy = { socket: '/run/haproxy/admin.sock', backend: 'web' };
const { sh, deploy, address, container, pidOf } = useAppServer([
  { use: '@tserf/handlers/deploy', with: { apps: { shop: {} } } },
  { use: '@tserf/handlers/load-balancer', with: { service: 'shop', haproxy } },
]);

/**
 * It dies at SIGTERM, and fails its check while the file `sick-VERSION` exists. It keeps idle
 * connections open, because HAProxy loses a request that it sends just as the server closes one.
 */
const server = `const { DEPLOY_VERSION, HOME, PORT, WORD = '' } = process.env;
require('http').createServer({ keepAliveTimeout: 0 }, (request, response) => {
  const isSick = require('fs').existsSync(HOME + '/sick-' + DEPLOY_VERSION);
  if (request.url === '/up' && isSick) response.statusCode = 500;
  setTimeout(() => response.end(DEPLOY_VERSION + WORD), 100);
}).listen(PORT, () => console.log('started', DEPLOY_VERSION));`;

/** It doesn't stop while the file `busy` exists. */
const worker = `let isStopping = false;
process.on('SIGTERM', () => (isStopping = true));
setInterval(() => isStopping && !require('fs').existsSync(process.env.HOME + '/busy') && process.exit(), 100);`;

const run = { web: '/usr/lib/tserf/node server.js', worker: '/usr/lib/tserf/node worker.js' };
const definition = { run, health: '/up', healthy_for: '2s', drain: '2s', stop_timeout: '5m' };
const release = (options = {}) =>
  deploy({ ...definition, ...options }, { 'server.js': server, 'worker.js': worker });
const sicken = (version: string) => sh(`touch ${shop}/shared/sick-${version}`);
const started = (process = 'web*') => sh(`readlink /run/tserf-apps/shop/${process}/.started`);
const untilVisible = (page: string) =>
  eventually(async () => expect(await visit()).toBe(page), soon);
const untilStarted = (version: string) =>
  eventually(async () => expect((await started()).split('\n')).toContain(version), soon);

beforeAll(async () => {
  await sh(`apt-get install -y haproxy
    cat > /etc/haproxy/haproxy.cfg <<END
global
  stats socket ${haproxy.socket} user tserf level admin
listen web
  bind :80
  mode http
  retries 0
  server-template web 2 tserf:80 init-addr last,0.0.0.0 check inter 1s disabled
END
    systemctl restart haproxy
    mkdir /etc/systemd/system/tserf-app-run-web@shop.service.d
    printf '[Service]\\nLimitNOFILE=2000\\n' > /etc/systemd/system/tserf-app-run-web@shop.service.d/local.conf`);
  await untilVisible(await release());
});

test('a deploy loses no request, and its process has the same drop-ins and log', async () => {
  expect(await pagesDuring(release, '2')).toEqual(['1', '2']);

  expect(await sh('systemctl show -P LimitNOFILE tserf-app-run-web_2@shop')).toBe('2000');
  expect(await sh('tserf logs shop -process=web')).toMatch(/started 1.*started 2/s);
});

test('a rollback, a change of secrets and a restart lose no request', async () => {
  const commands = `tserf deploy rollback shop 1
    echo -secret | tserf secret set -new-recipients=accept shop WORD
    tserf secret unset -no-restart shop WORD
    tserf deploy restart shop`;

  expect(await pagesDuring(() => sh(commands), '1')).toEqual(['2', '1', '1-secret']);
});

test('no visitor sees a release that never passes its check, and no worker runs it', async () => {
  const workerPid = () => sh('systemctl show -P MainPID tserf-app-run-worker@shop');
  const before = await workerPid();
  await sicken('3');

  const pages = await pagesDuring(async () => {
    await expect(release({ health_timeout: '8s' })).rejects.toThrow(/500 \(1 is still serving\)/);
    const exits = { run: { ...run, web: 'echo no data""base; false' }, health_timeout: '1h' };
    await expect(release(exits)).rejects.toThrow(/keeps exiting[^;]*no database/s);
  }, '1');

  expect(pages).toEqual(['1']);
  expect(await workerPid()).toBe(before);
});

test('a release that fails after the switch gives way to the process that it replaced', async () => {
  const starts = () => sh('tserf logs shop | grep -c "started 1$"');
  const before = await starts();

  const pages = await pagesDuring(
    () =>
      Promise.all([
        expect(release({ healthy_for: '1h' })).rejects.toThrow('rolled back to 1'),
        untilVisible('5').then(() => sicken('5')),
      ]),
    '1',
  );

  expect(pages).toEqual(['1', '5']);
  expect(await starts()).toBe(before);
});

test('an agent that is killed before and after the switch finishes the deploy', async () => {
  const kill = 'systemctl kill --signal=KILL tserf';
  await sicken('6');

  const pages = await pagesDuring(async () => {
    const deploying = release({ healthy_for: '10s' }).catch(String);
    await untilStarted('6');
    await sh(`${kill}; rm ${shop}/shared/sick-6`);
    await untilVisible('6');
    await sh(kill);
    await deploying;
    await eventually(() => sh('tserf deploy shop 6'), soon);
  }, '6');

  expect(pages).toEqual(['1', '6']);
});

test('after a power cut, visitors get the old release and not the one that was being checked', async () => {
  await sicken('7');
  const deploying = release({ health_timeout: '15s' }).catch(String);
  await untilStarted('7');

  docker('kill', container());
  await Promise.all([deploying, powerOn(container())]);

  await untilVisible('6');
  expect(await pagesDuring(async () => {}, '6')).toEqual(['6']);
});

test("with 'overlap' off, the app restarts on its port", async () => {
  const port = () => sh('tserf members | grep -o "shop:[0-9]*"');
  const before = await port();

  await untilVisible(await release({ overlap: false }));

  expect(await port()).toBe(before);
});

test('a busy worker holds up neither a killed agent nor the way back', async () => {
  await sh(`touch ${shop}/shared/busy`);
  const options = { overlap: false, health_timeout: '10s', run: { ...run, extra: run.worker } };
  const deploying = release(options).catch(String);
  await untilWorkerStops();

  await sh('systemctl kill --signal=KILL tserf');
  await sicken('9');
  await untilVisible('9');

  await untilVisible('8');
  await Promise.all([deploying, sh(`rm ${shop}/shared/busy`)]);
  expect(await pagesDuring(async () => {}, '8')).toEqual(['8']);
  expect(await pidOf('extra')).toBe('0');
});

test("a reboot during a worker's restart stops the agent first, and doesn't blame the release", async () => {
  await sh(`touch ${shop}/shared/busy`);
  const deploying = release().catch(String);
  await untilWorkerStops();
  const since = await sh('sleep 1; date +%s');

  const reboot = `systemctl reboot; sleep 5; rm ${shop}/shared/busy`;
  docker('exec', '--detach', container(), 'sh', '-c', reboot);
  await Promise.all([deploying, powerOn(container())]);

  await eventually(() => sh('tserf deploy status shop'), { ...soon, withinMs: 120_000 });
  const log = await sh(`journalctl --since=@${since}`);
  expect(/Stopped tserf\.service|Stopping tserf-app-run-web/.exec(log)?.[0]).toContain('Stopped');
  expect(log).not.toMatch(/deploy: .* canceled/);
});

function untilWorkerStops() {
  const state = () => sh('systemctl show -P ActiveState tserf-app-run-worker@shop');
  return eventually(async () => expect(await state()).toBe('deactivating'), soon);
}

/** Returns the distinct responses and errors, until `work` is done and only `version` is running. */
async function pagesDuring(work: () => Promise<unknown>, version: string): Promise<string[]> {
  const visits: Promise<string>[] = [];
  const timer = setInterval(() => visits.push(visit().catch(String)), 50);
  try {
    await work();
    await eventually(async () => expect(await started('w*')).toBe(`${version}\n${version}`), soon);
    await eventually(() => sh('tserf deploy status shop'), soon);
  } finally {
    clearInterval(timer);
  }
  return [...new Set(await Promise.all(visits))];
}

async function visit(): Promise<string> {
  const response = await fetch(`http://${address()}/`, { method: 'POST', body: 'order' });
  return response.text();
}
