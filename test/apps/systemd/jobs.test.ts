// @module-tag nightly
// @module-tag needs/debian-servers
import { beforeAll, expect, test } from 'vitest';
import { failureOf } from '../../harness/debian-servers.ts';
import { docker, inside } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { useAppServer } from './app-server.ts';

/*
 * Follows an app with a worker and a job on a single server, up to that server's retirement. The tests
 * build on each other, and each may have to wait for the next full minute.
 */

const { container } = useAppServer([
  { use: '@tserf/handlers/deploy', with: { apps: { shop: { keep: 2 }, old: {} } } },
]);
const data = '/var/lib/tserf-apps/shop/shared/data';
const soon = { withinMs: 150_000, everyMs: 1_000 };

const sh = (command: string) => inside(container(), `set -e; cd /root\n${command}`);
const write = (path: string, text: string) => `cat > ${path} <<'END'\n${text}\nEND`;
const status = () => sh('tserf status || true');
const runs = () => sh(`cat ${data}/runs`).split('\n');
const untilStarted = (version: string, count = 1) =>
  eventually(
    () => expect(runs().filter((run) => run === `start ${version}`)).toHaveLength(count),
    soon,
  );
const appProcesses = () => sh("stat -c %U /proc/[0-9]* 2>&1 | grep '^tserf-app-' || true");

function configure(apps: string): string {
  const text = `handlers:\n  - use: "@tserf/handlers/deploy"\n    with:\n      apps: { ${apps} }`;
  return write('/etc/tserf/apps.yaml', text);
}

function deploy(version: string, job: string, options = {}): void {
  const definition = {
    run: { web: 'sleep infinity', worker: 'sleep infinity' },
    jobs: { report: { cron: '* * * * *', run: 'sh job', ...options } },
    shared: ['data'],
    drain: '1ms',
    healthy_for: '1ms',
  };
  sh(`${write('release/tserf.yaml', JSON.stringify(definition))}
    ${write('release/job', `echo start $DEPLOY_VERSION >> data/runs\n${job}`)}
    echo ${version} > release/version
    tserf deploy shop ${version} ./release`);
}

/** Returns a schedule with a single run, at the first full minute that leaves time for a deploy. */
function once() {
  return { cron: `${new Date(Date.now() + 85_000).getUTCMinutes()} * * * *` };
}

function reboot(): void {
  docker('kill', '--signal=SIGRTMIN+4', container());
  docker('wait', container());
  docker('start', container());
}

beforeAll(() => {
  sh('mkdir release');
});

test("a job gets the app's secrets, and its failure leads from the status to its output", async () => {
  sh('echo swordfish-1234567 | tserf secret set -new-recipients=accept shop TOKEN');

  deploy('1', 'echo $TOKEN > data/token; echo "$TOKEN was refused"; exit 3');

  await eventually(() => expect(status()).toMatch(/job\.shop\.report.* 3/), soon);
  expect(sh(`cat ${data}/token`)).toBe('swordfish-1234567');
  expect(status()).not.toContain('was refused');
  const [command = ''] = /tserf logs [^"]+/.exec(status()) ?? [];
  expect(sh(command)).toMatch(/report.*\*\*\* was refused/);
  expect(sh(command)).not.toContain('Failed to start');
});

test('a job outlives deploys and a restart of the agent, and its success clears the warning', async () => {
  deploy('2', 'until [ -e data/go ]; do sleep 1; done; echo end $(cat version) >> data/runs');
  await untilStarted('2');

  for (const version of ['3', '4']) deploy(version, 'sleep infinity');
  sh('systemctl restart tserf');
  const log = 'journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID tserf)';
  await eventually(() => expect(sh(log)).toContain('running the job report'), soon);
  await eventually(() => expect(status()).toContain('job.shop.report'), soon);
  expect(runs().at(-1)).toBe('start 2');
  sh(`touch ${data}/go`);

  await untilStarted('4');
  expect(runs().slice(-3)).toEqual(['start 2', 'end 2', 'start 4']);
  await eventually(() => expect(status()).not.toContain('job.shop.report'), soon);
});

test('a job runs again after a reboot, and fails when it takes too long', async () => {
  deploy('5', 'sleep infinity', { timeout: '2s' });

  reboot();

  await eventually(() => expect(status()).toMatch(/job\.shop\.report.*2 ?s/), soon);
});

test('a job that ends while the agent is down is reported, and not repeated', async () => {
  deploy('unseen', 'until [ -e data/fail ]; do sleep 0.2; done; exit 7', once());
  await untilStarted('unseen');

  sh(`systemctl stop tserf; touch ${data}/fail
    while [ -e /run/tserf-apps/shop/job.report ]; do sleep 0.2; done
    systemctl start tserf`);

  await eventually(() => expect(status()).toContain('exit status 7'), soon);
  expect(runs().filter((run) => run === 'start unseen')).toHaveLength(1);
});

test('a run that a shutdown interrupts is made up, even if the agent stops last', async () => {
  sh(`mkdir /run/systemd/system/tserf.service.d -p
    ${write('/run/systemd/system/tserf.service.d/slow.conf', '[Service]\nExecStop=sleep 3')}
    systemctl daemon-reload`);
  deploy('cut', '[ -e data/cut ] || { touch data/cut; sleep infinity; }', once());
  await untilStarted('cut');

  reboot();

  await untilStarted('cut', 2);
  await eventually(() => sh('tserf status'), soon);
});

test('a retired node stops its apps, jobs and builds for good, and keeps their data', async () => {
  deploy('6', 'sleep infinity');
  sh(`tserf deploy old 1 ./release\n${configure('shop: {}')}\nsystemctl reload tserf`);
  await untilStarted('6');
  expect(appProcesses()).toContain('tserf-app-old');
  // This is what a killed agent leaves behind.
  sh(`echo sleep infinity > /var/lib/tserf-apps/old/control/build.release
    (echo app run old build release 0 1 | tserf-control) >/dev/null 2>&1 &`);
  await eventually(() => sh('ls /run/tserf-apps/old/build.release'), soon);

  const output = sh('tserf retire -allow-downtime web-1');

  expect(appProcesses()).toBe('');
  expect(output).toMatch(/shop has stopped \(its data is kept in .*old has stopped/s);
  reboot();
  // The system counts as degraded, because the agent refuses to start.
  await eventually(
    () => expect(failureOf(container(), 'systemctl is-system-running')).toBe('degraded'),
    soon,
  );
  expect(sh('systemctl show -P ExecMainStatus tserf')).toBe('78');
  expect(appProcesses()).toBe('');
  expect(runs().at(-1)).toBe('start 6');
});
