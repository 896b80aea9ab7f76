// @module-tag nightly
// @module-tag needs/debian-servers
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  buildRelease,
  failureOf,
  install,
  powerOn,
  removeServers,
  sendToRootScript,
  startServer,
  untilBooted,
} from '../../harness/debian-servers.ts';
import { docker, inside } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';

/*
 * Tests systemd-managed apps on a single Debian 12 server. App commands are scripts in the release,
 * so each test supplies its own.
 */

const server = `apps-${process.pid}`;
const shop = '/var/lib/tserf-apps/shop';
const soon = { withinMs: 60_000, everyMs: 200 };

const configuration = `handlers:
  - use: "@tserf/handlers/deploy"
    with:
      apps:
        shop:
          build: sh build
          migrate: sh migrate
          run: exec sh run
          health: { command: sh health, timeout: 30s }
          health_timeout: 2m
          env: { GREETING: hello }
          shared: [uploads]
          keep: 2
          drain: 1ms
          healthy_for: 1ms
        notes:
          migrate: sh migrate
          run: exec sh run
          health: http://127.0.0.1:8000/
          health_timeout: 10s
          drain: 1ms
          healthy_for: 1ms
        other: { run: exec sh run, drain: 1ms, healthy_for: 1ms }
        slow: { build: sh build, run: exec sh run, command_timeout: 10s }`;

const sh = (command: string) => inside(server, `set -e; cd /root\n${command}`);
const fails = (command: string) => failureOf(server, `cd /root; ${command}`);
const write = (path: string, text: string) => `cat > ${path} <<'END'\n${text}\nEND`;
const pidOf = (app: string) => sh(`systemctl show -P MainPID tserf-app-run-web@${app}`);
const environment = () => sh(`runuser -u tserf-app-shop -- cat /proc/${pidOf('shop')}/environ`);
const untilInSync = () => eventually(() => sh('tserf deploy status shop'), soon);

/** Writes the `release` directory. `scripts` overrides the harmless defaults. */
function writeRelease(scripts: Readonly<Record<string, string>> = {}): void {
  const all = { build: '', migrate: '', run: 'exec sleep infinity', health: '', ...scripts };
  const files = Object.entries(all).map(([name, text]) => write(`release/${name}`, text));
  sh(['rm -rf release; mkdir release', ...files].join('\n'));
}

beforeAll(async () => {
  await buildRelease();
  startServer(server, [`--hostname=${server}`]);
  await untilBooted(server);
  sh(`${install}
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    tserf init -trust-domain test -bind 127.0.0.1
    ssh-keygen -q -t ed25519 -N '' -f ci
    echo "ci namespaces=\\"deploy.shop@tserf\\" $(cat ci.pub)" >> /etc/tserf/operators
    ${write('/etc/tserf/apps.yaml', configuration)}
    tserf config check /etc/tserf
    systemctl restart tserf`);
  await eventually(() => sh('tserf members'), soon);
  writeRelease({
    run: 'echo confidential | tee /dev/shm/other; ipcmk -M 4321; exec sleep infinity',
  });
  sh('tserf deploy other 1 ./release');
});
afterAll(removeServers);

describe('a web app with a secret and a migration', () => {
  const app = `const { DEPLOY_VERSION, TOKEN } = process.env;
    if (TOKEN === 'invalid') throw new Error('bad token');
    require('http').createServer((_, page) => page.end(DEPLOY_VERSION + ' ' + TOKEN)).listen(8000);`;
  const setToken = (value: string) =>
    `echo ${value} | tserf secret set -new-recipients=accept notes TOKEN`;
  const page = () => sh('curl -fsS http://127.0.0.1:8000/');
  const migrations = () => sh('cat /var/lib/tserf-apps/notes/shared/migrations');

  test('is migrated and started with the secret', () => {
    writeRelease({
      'app.js': app,
      migrate: 'echo "$DEPLOY_VERSION $TOKEN" >> ~/migrations',
      run: 'exec /usr/lib/tserf/node app.js',
    });

    sh(`${setToken('first')}; tserf deploy notes 1 ./release`);

    expect(page()).toBe('1 first');
    expect(migrations()).toBe('1 first');
  });

  test('restarts with a new value, and returns to it if it fails with the next', () => {
    sh(setToken('second'));
    expect(page()).toBe('1 second');

    expect(fails(setToken('invalid'))).toContain('bad token');

    expect(page()).toBe('1 second');
    expect(migrations()).toBe('1 first');
    sh('tserf deploy status notes; tserf secret list notes');
  });
});

describe('a hostile release from a key that may only deploy', () => {
  const attack = readFileSync(join(import.meta.dirname, 'fixtures/attack.sh'), 'utf8');
  let operators: string;

  beforeAll(() => {
    sh('mkdir -p /run/dbus; touch /run/dbus/marker /dev/shm/host; ipcmk -M 4321');
    sh('mkdir -m 1777 /run/open; touch /run/lock/host');
    operators = sh('install -m 4755 /usr/bin/id /opt/setuid-id; cat /etc/tserf/operators');
    const once = (report: string) => `if [ ! -e ${shop}/shared/${report} ]; then
      { id -un; OTHER_PID=${pidOf('other')} sh attack; } > ${shop}/shared/${report}.new
      mv ${shop}/shared/${report}.new ${shop}/shared/${report}
    fi`;
    writeRelease({
      attack,
      build: once('build'),
      migrate: once('migrate'),
      run: `${once('run')}\nexec sleep infinity`,
      health: `${once('health')}\ntest -e ~/run`,
    });
    sh('tserf deploy -identity=ci shop hostile ./release');
  });

  test('every attack would succeed if it ran as root', () => {
    const succeeded = sh(`cd release; OTHER_PID=${pidOf('other')} sh attack`);

    expect(succeeded.split('\n')).toHaveLength(attack.match(/^attempt /gm)?.length ?? 0);
  });

  test.each(['build', 'migrate'])("can only write to the release in '%s'", (command) => {
    expect(sh(`cat ${shop}/shared/${command}`)).toBe('tserf-app-shop\nwrite to the release');
  });

  test.each(['run', 'health'])("every attack fails in '%s'", (command) => {
    expect(sh(`cat ${shop}/shared/${command}`)).toBe('tserf-app-shop');
  });

  test('does not make the key an admin', () => {
    expect(sh('cat /etc/tserf/operators')).toBe(operators);
    expect(fails("tserf operators add -identity=ci -role '*' ci ci.pub")).toContain('admin@tserf');
    expect(fails('tserf deploy -identity=ci other 2 ./release')).toContain('deploy.other@tserf');
  });
});

describe('a compromised agent', () => {
  const asAgent = (command: string) => `runuser -u tserf -- sh -c '${command}'`;

  beforeAll(() => void sh('useradd --system tserf-app-admin'));

  test.each([
    ['app', 'unknown request'],
    ['app add', 'unknown request'],
    ['app add shop other', 'unknown request'],
    ['app enable shop', 'unknown request'],
    ['app start shop', 'unknown request'],
    ['app run shop run web 0 1', 'unknown request'],
    ['app run shop build release 0 ..', 'invalid name'],
    ['app run shop build release 0 1:x', 'invalid name'],
    ['app mkdir shop ..', 'invalid name'],
    ['app rename shop 1 .', 'invalid name'],
    ['app stop shop web@other', 'invalid name'],
    ['app cancel shop ssh', 'unknown request'],
    ['app add shop\napp add more', 'invalid request'],
    ['app add ../etc', 'invalid request'],
    ['app stop *', 'invalid request'],
    ['app add %i', 'invalid request'],
    ['app add $(id)', 'invalid request'],
    ['app destroy ..', 'invalid app name'],
    ['app start --all web', 'invalid app name'],
    ['app add Shop', 'invalid app name'],
    ['app start shop.socket web', 'invalid app name'],
    ['app start shop@other web', 'invalid app name'],
    [`app add ${'a'.repeat(22)}`, 'invalid app name'],
    ['app log shop --all', 'number of lines'],
    ['app log ssh 20', 'not been installed'],
    ['app add admin', 'does not belong to tserf'],
    ['app run admin job nightly 0 1', 'does not belong to tserf'],
    ['app destroy admin', 'does not belong to tserf'],
  ])('cannot request %j', (request, reason) => {
    expect(sendToRootScript(server, request)).toMatch(new RegExp(`^.*${reason}.*\nexit 1$`));
  });

  test.each([
    '',
    '/control',
    '/shared',
    '/home',
    '/releases',
    '/releases/hostile',
    '/writable/hostile',
    '/cache',
    '/io',
    '/io/input',
  ])('cannot replace the path shop%s, which root opens', (path) => {
    expect(fails(asAgent(`mv ${shop}${path} ${shop}${path}.old`))).toContain('Permission denied');
  });

  test.each(['build', 'task'])(
    'cannot read a root-owned file by linking the %s script to it',
    (slot) => {
      const dir = '/var/lib/tserf-apps/linked';
      sendToRootScript(server, 'app add linked');
      sendToRootScript(server, 'app mkdir linked 1');
      sh(asAgent(`ln -s /etc/shadow ${dir}/control/${slot}.x`));

      expect(sendToRootScript(server, `app run linked ${slot} x 0 1`)).toMatch(
        /^Result=exit-code.*\n.*cannot open .*Permission denied\nexit 0$/,
      );
    },
  );

  test('cannot make root delete other files through a link', () => {
    sh('mkdir /opt/precious; touch /opt/precious/file');
    sendToRootScript(server, 'app add linked');
    sh(asAgent('ln -s /opt/precious /var/lib/tserf-apps/linked/control/dir'));

    expect(sendToRootScript(server, 'app destroy linked')).toBe('exit 0');

    expect(sh('ls /opt/precious')).toBe('file');
  });
});

describe('a build', () => {
  test.each([
    ['exits with 7', 'echo no compiler; exit 7', /exit status 7.*no compiler/s],
    ['claims success and fails', 'echo exit 0; exit 3', /exit status 3/],
    ['is killed', 'kill -9 0', /killed by signal 9/],
  ])('that %s fails the deploy, and leaves the app running', (_how, build, reason) => {
    const pid = pidOf('shop');
    writeRelease({ build });

    expect(fails('tserf deploy shop broken ./release')).toMatch(reason);

    expect(pidOf('shop')).toBe(pid);
  });

  test('that times out is killed', () => {
    writeRelease({ build: 'echo compiling; sleep infinity' });

    expect(fails('tserf deploy slow 1 ./release')).toMatch(
      /timed out after 10s.*'command_timeout'.*compiling/s,
    );

    expect(sh('find /proc -maxdepth 1 -user tserf-app-slow 2>/dev/null || true')).toBe('');
  });

  test('cannot leave a daemon behind', () => {
    writeRelease({
      build: `setsid sleep infinity >/dev/null 2>&1 & echo $! > ${shop}/shared/daemon`,
    });

    sh('tserf deploy shop daemon ./release');

    expect(fails(`ls /proc/$(cat ${shop}/shared/daemon)/`)).toContain('No such file');
  });

  test('is not started while an earlier one is running', async () => {
    const dir = '/var/lib/tserf-apps/slow';
    sh(`echo sleep infinity > ${dir}/control/build.release
      echo app run slow build release 0 1 | tserf-control >/dev/null 2>&1 &`);
    onTestFinished(() => void sendToRootScript(server, 'app cancel slow build release'));
    await eventually(
      () => expect(fails('systemctl is-active tserf-app-build-release@slow')).toBe('activating'),
      soon,
    );

    expect(sendToRootScript(server, 'app run slow build release 0 1')).toBe('exit 75');
  });
});

test('old releases are deleted, even with locked directories, and uploads are kept', async () => {
  writeRelease({
    build: 'mkdir -p locked/inner; touch locked/inner/file; chmod 000 locked/inner locked',
    run: 'echo photo > uploads/photo; exec sleep infinity',
  });
  sh('tserf deploy shop 1 ./release');
  writeRelease({ migrate: 'echo "$DEPLOY_VERSION" >> ~/migrations' });

  sh('tserf deploy shop 2 ./release; tserf deploy shop 3 ./release');

  await eventually(() => expect(sh(`ls ${shop}/releases`)).toBe('2\n3'), soon);
  expect(sh(`cat ${shop}/control/current/uploads/photo`)).toBe('photo');
});

test('a build can change neither another release nor the evidence about it', () => {
  const paths = '../3/run ../3/new ../new ../../writable/3/new ../../control/inventory.3';
  writeRelease({
    build: `for path in ${paths}; do echo >> $path && echo $path; done > ~/written; exit 1`,
  });

  expect(fails('tserf deploy shop vandal ./release')).toContain('Read-only file system');

  expect(sh(`cat ${shop}/cache/written; stat -c %U ${shop}/control/inventory.3`)).toBe('tserf');
});

test('corruption is detected and repaired without a migration', () => {
  sh(`tserf deploy status -verify shop; echo false > ${shop}/releases/3/build`);

  expect(fails('tserf deploy status -verify shop')).toContain('build was changed');
  sh('tserf deploy shop 3');

  sh('tserf deploy status -verify shop');
  expect(sh(`cat ${shop}/releases/3/build`)).toBe('');
  expect(sh(`cat ${shop}/shared/migrations`)).toBe('2\n3');
});

test('a changed variable shows in the status until a restart applies it', async () => {
  sh("sed -i 's/GREETING: hello/GREETING: welcome/' /etc/tserf/apps.yaml; tserf reload");

  await eventually(() => expect(fails('tserf deploy status shop')).toMatch(/env|GREETING/), soon);
  expect(environment()).toContain('GREETING=hello');
  sh('tserf deploy restart shop');

  expect(environment()).toContain('GREETING=welcome');
  await untilInSync();
  expect(sh(`cat ${shop}/shared/migrations`)).toBe('2\n3');
});

test('the status reports a process that was started from another release', async () => {
  sh(`sed -i 's/^ln -sfn 3/ln -sfn 2/; s,releases/3,releases/2,' ${shop}/control/run.web
    systemctl restart tserf-app-run-web@shop`);

  await eventually(
    () => expect(fails('tserf deploy status shop')).toContain('another release'),
    soon,
  );
  sh('tserf deploy shop 3');

  await untilInSync();
});

test('the app keeps its process while the agent restarts', async () => {
  const pid = pidOf('shop');

  sh('systemctl stop tserf; systemctl start tserf');

  await untilInSync();
  expect(pidOf('shop')).toBe(pid);
});

test('a killed app is restarted', async () => {
  const pid = pidOf('shop');

  sh(`kill -9 ${pid}`);

  await eventually(() => expect([pid, '0']).not.toContain(pidOf('shop')), soon);
});

test('the app starts at boot without the agent', async () => {
  sh('systemctl disable tserf');
  docker('exec', '--detach', server, 'systemctl', 'reboot');
  await powerOn(server);

  await eventually(() => expect(environment()).toContain('DEPLOY_VERSION=3'), soon);
  expect(fails('systemctl is-active tserf')).toBe('inactive');

  sh('systemctl enable --now tserf');
  await untilInSync();
});

test('an app keeps running while its release list is unreadable, and recovers without it', async () => {
  const list = sh('find /var/lib/tserf -name releases-shop.json');
  const pid = pidOf('shop');
  sh(`truncate -s 20 ${list}; systemctl restart tserf`);

  await eventually(() => expect(fails('tserf deploy status shop')).toContain(list), soon);
  expect(fails('tserf deploy shop 4 ./release')).toContain(list);
  expect(pidOf('shop')).toBe(pid);

  sh(`rm ${list}; systemctl restart tserf`);
  await untilInSync();
  sh('tserf deploy restart shop; tserf deploy rollback shop 2');
  expect(environment()).toContain('DEPLOY_VERSION=2');
});

test('removing an app stops it permanently and keeps its data', () => {
  expect(sh('tserf deploy remove shop -yes')).toContain(`${shop}/shared`);

  expect(pidOf('shop')).toBe('0');
  expect(sh("find /etc/systemd -name '*@shop.service'")).toBe('');
  expect(sh(`ls -A ${shop}/releases`)).toBe('');
  expect(sh(`cat ${shop}/shared/uploads/photo`)).toBe('photo');
});

test('removing an app with its data also deletes its user, even after its kind has changed', () => {
  sh(
    "sed -i 's,other: { run: exec sh run,other: { dir: /srv/other,' /etc/tserf/apps.yaml; tserf reload",
  );
  expect(fails('tserf deploy status other')).toContain("was started with 'run'");

  sh('tserf deploy remove -delete-data -yes other');

  expect(fails('ls /var/lib/tserf-apps/other')).toContain('No such file');
  expect(fails('id tserf-app-other')).toContain('no such user');
});

test("a purge deletes an app's secrets and units, and keeps only its data", () => {
  expect(sh('grep -rl TOKEN=second /var/lib/tserf-apps')).toContain('run.web');

  sh('dpkg --purge tserf');

  expect(sh('ls -A /var/lib/tserf-apps/notes')).toBe('shared');
  expect(sh('cat /var/lib/tserf-apps/notes/shared/migrations')).toBe('1 first');
  expect(sh("find /etc/systemd -name 'tserf*'")).toBe('');
  expect(fails('curl -fsS http://127.0.0.1:8000/')).toContain('connect');
});
