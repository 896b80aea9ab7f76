// @module-tag nightly
// @module-tag needs/debian-servers
import { expect, test } from 'vitest';
import { powerOn } from '../../harness/debian-servers.ts';
import { docker } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { shop, soon, useAppServer } from './app-server.ts';

const { sh, deploy, pidOf, container } = useAppServer();

const idle = (text: string) => `/bin/echo ${text}; sleep infinity`;
const run = { web: idle('serving'), 'mail-queue': idle('mailing') };

test('each process is restarted by itself, and the status shows that', async () => {
  await deploy({ run: { ...run, old: idle('old') } });
  const web = await pidOf('web');
  const worker = await pidOf('mail-queue');

  await sh(`kill -9 ${worker}`);

  await eventually(
    async () => expect([worker, '0']).not.toContain(await pidOf('mail-queue')),
    soon,
  );
  expect(await pidOf('web')).toBe(web);
  // Whether systemd can measure memory in a container depends on the host.
  const isMeasured = /^\d+$/.test(await sh('systemctl show -P MemoryCurrent tserf'));
  const memory = isMeasured ? '[\\d.]+ [kM]B' : 'running';
  expect(await sh('tserf deploy status shop || true')).toMatch(
    new RegExp(`\\n {4}web +${memory} +0 restarts\\n {4}mail-queue +${memory} +1 restart\\n`),
  );
});

test('the logs name the process, and can be limited to one', async () => {
  const all = await sh('tserf logs shop');
  const one = await sh('tserf logs shop -process=mail-queue -format=json');

  expect(all).toContain('web-1 web        | serving');
  expect(all).toMatch(/web-1 mail-queue \| .*Main process exited/);
  expect(one).toMatch(/"process":"mail-queue".*"text":"mailing"/);
  expect(one).not.toContain('serving');
  await expect(sh('tserf logs shop -process=mail')).rejects.toThrow(
    "no process or job 'mail' (it has web, mail-queue, old)",
  );
});

test('drop-ins apply to all of an app, or to one process', async () => {
  await sh(`cd /etc/systemd/system
    mkdir tserf-app-@shop.service.d tserf-app-run-web@shop.service.d
    printf '[Service]\\nLimitNOFILE=1000\\n' > tserf-app-@shop.service.d/app.conf
    printf '[Service]\\nLimitNOFILE=2000\\n' > tserf-app-run-web@shop.service.d/override.conf
    systemctl daemon-reload`);
  const limitOf = async (name: string) => sh(`grep 'open files' /proc/${await pidOf(name)}/limits`);

  await deploy({ run, build: 'test $(ulimit -n) = 1000' });

  expect(await limitOf('mail-queue')).toContain('1000');
  expect(await limitOf('web')).toContain('2000');
});

test.each([
  ['disabled', 'systemctl disable $unit'],
  ['deleted', 'rm /etc/systemd/system/$unit; systemctl daemon-reload'],
  ['left without its script', `rm ${shop}/control/run.mail-queue`],
])('repeating a deploy restores a unit that was %s', async (_, damage) => {
  await sh(`unit=tserf-app-run-mail-queue@shop.service; ${damage}
    tserf deploy shop $(basename $(readlink ${shop}/control/current)) ./release`);

  const state = 'systemctl show -P ActiveState -P UnitFileState tserf-app-run-mail-queue@shop';
  expect(await sh(state)).toBe('active\nenabled');
  await sh(`test -s ${shop}/control/run.mail-queue`);
});

test('a process that the release has dropped is stopped, and only the others start at boot', async () => {
  expect(await pidOf('old')).toBe('0');
  await sh('systemctl disable tserf');

  docker('exec', '--detach', container(), 'systemctl', 'reboot');
  await powerOn(container());

  expect(await sh('ls /run/tserf-apps/shop')).toBe('mail-queue\nweb');
});

test('a job times out although the agent is down, and its result is kept', async () => {
  await sh(`echo sleep infinity > ${shop}/control/job.slow
    echo app run shop job slow 3000 2 | tserf-control 2>/dev/null | true >/dev/null 2>&1 &`);

  await eventually(async () => {
    expect(await sh('echo app wait shop job slow 0 | tserf-control')).toContain('Result=timeout');
  }, soon);
  const later = 'echo app wait shop job slow $(($(date +%s) + 1)) | tserf-control';
  expect(await sh(later)).toBe('exit 0');
});

test('canceling a script succeeds although its unit is unloaded meanwhile', async () => {
  const answers = await sh(`echo sleep infinity > ${shop}/control/task.endless
    for attempt in $(seq 100); do
      echo app run shop task endless 0 2 | tserf-control >/dev/null 2>&1 &
      until [ -e /run/tserf-apps/shop/task.endless ]; do sleep 0.02; done
      echo app cancel shop task endless | tserf-control || true
      wait
    done | sort -u`);

  expect(answers).toBe('exit 0');
});
