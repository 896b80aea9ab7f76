// @module-tag nightly
// @module-tag needs/debian-servers
import { beforeAll, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { testConsole } from '../console-tests.ts';
import { shop, soon, useAppServer } from './app-server.ts';

const { sh, deploy } = useAppServer();
const run = (line: string) => sh(`tserf run shop -- '${line}' 2>err || { cat err; false; }`);

beforeAll(async () => {
  await sh(`echo hunter2-hunter2 | tserf secret set -new-recipients=accept shop TOKEN
    mkdir -p /etc/systemd/system/tserf.service.d
    printf '[Service]\\nRestartSec=1h\\n' > /etc/systemd/system/tserf.service.d/stay-down.conf
    systemctl daemon-reload`);
  await deploy({ run: 'sleep infinity', env: { GREETING: 'hello' }, shared: ['uploads'] });
}, 300_000);

test("runs in the app's release and sandbox", async () => {
  const output = await run(`id -un; pwd; echo $GREETING
    for path in . uploads /var/lib/tserf ${shop}/control; do touch $path/x && echo $path; done
    find ${shop}/control -type p`);

  expect(output).toBe(`tserf-app-shop\n${shop}/releases/1\nhello\nuploads`);
}, 120_000);

test('a command can open its streams by name, and signal its process group', async () => {
  const line = 'sleep 1; cat /dev/stdin > /dev/stdout; trap "" TERM; kill 0';

  expect(await sh(`echo late | tserf run shop -- '${line}' 2>err`)).toBe('late');
}, 120_000);

test('a command outlasts a reload and a deploy', async () => {
  const output = run('touch ~/started; until [ -e ~/go ]; do sleep 0.2; done; echo $GREETING');
  await eventually(() => sh(`ls ${shop}/shared/started`), soon);

  await sh('systemctl reload tserf');
  await deploy({ run: 'sleep infinity', env: { GREETING: 'hi' } });

  expect(await run('touch ~/go; echo $GREETING')).toBe('hi');
  expect(await output).toBe('hello');
}, 300_000);

test('a command starts on a full disk, so that it can make room', async () => {
  const output = await sh(`cp -a ${shop}/control copy
    mount -t tmpfs -o size=4m small ${shop}/control
    trap 'umount --lazy ${shop}/control; systemctl restart tserf' EXIT
    cp -a copy/. ${shop}/control
    systemctl restart tserf
    timeout 60 sh -c 'until tserf deploy status shop; do sleep 1; done' >/dev/null 2>&1
    cat /dev/zero 2>/dev/null > ${shop}/control/filler || true
    tserf run shop -- echo started 2>&1`);

  expect(output).toMatch(/started$/);
  await eventually(() => sh('tserf deploy status shop'), soon);
}, 300_000);

test('works over ssh://', async () => {
  await sh(`apt-get install --yes openssh-server; systemctl start ssh
    cp .ssh/id_ed25519.pub .ssh/authorized_keys; ssh-keyscan localhost > .ssh/known_hosts
    head -c 20000000 /dev/urandom > sent
    tserf run -rpc-addr=ssh://root@localhost shop -- cat < sent > received
    cmp sent received`);
}, 300_000);

testConsole({
  app: 'shop',
  sh,
  agentPid: () => sh('systemctl show -P MainPID tserf'),
  async revive() {
    await sh('systemctl restart tserf');
    await eventually(() => sh('tserf deploy status shop'), soon);
  },
  listTraces: `find ${shop} -name '*console*'; systemctl list-units --no-legend 'tserf-app-task-*'`,
});
