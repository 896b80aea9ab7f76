// @module-tag nightly
// @module-tag needs/debian-servers
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  buildRelease,
  failureOf,
  install,
  removeServers,
  sendToRootScript,
  serviceGuide,
  startServer,
  untilBooted,
} from '../harness/debian-servers.ts';
import { inside, membersOf } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';

/* Installs the package on Debian 12 servers. */

const one = `debian-one-${process.pid}`;
const other = `debian-other-${process.pid}`;

beforeAll(async () => {
  await buildRelease();
  for (const name of [one, other]) startServer(name, [`--hostname=${name}`]);
});
afterAll(removeServers);

test('a package that the release key has not signed is not installed', async () => {
  await untilBooted(one);
  inside(one, 'openssl ecparam -genkey -name prime256v1 | openssl pkey -pubout > /root/other.pem');

  expect(failureOf(one, 'TSERF_RELEASE_KEY=/root/other.pem sh /dist/install.sh')).toContain(
    'not signed by the release key',
  );
  expect(inside(one, 'find /usr -name "tserf*"')).toBe('');
});

test('a new server runs an agent that other machines cannot reach', async () => {
  inside(one, install);

  expect(membersOf(one)).toEqual([`${one} alive`]);
  expect(inside(one, 'tserf members')).toContain('127.0.0.1:7946');
  expect(inside(one, 'systemctl is-enabled tserf')).toBe('enabled');
});

test('before tserf init, another user of the machine cannot join the agent', () => {
  const agent = 'tserf agent -node=intruder -bind=127.0.0.1:7947 -rpc-addr=127.0.0.1:7374';
  const join = `runuser -u nobody -- timeout 20 ${agent} -join=127.0.0.1:7946 2>&1 || true`;

  expect(inside(one, join)).toContain('remote state is encrypted');
  expect(membersOf(one)).toEqual([`${one} alive`]);
});

test('the tserf group controls the agent, and other users have read-only access', () => {
  const asNobody = (group: string, command: string) =>
    inside(one, `runuser -u nobody -g ${group} -- tserf ${command} 2>&1 || true`);

  expect(inside(one, "stat -c '%a %G' /run/tserf/rpc.sock")).toBe('660 tserf');
  expect(asNobody('tserf', 'event hello')).toContain('dispatched');
  expect(asNobody('nogroup', 'members')).toContain('alive');
  expect(asNobody('nogroup', 'event hello')).toContain("lacks the permission 'event:hello'");
});

test("the socket's directory remains while the agent is stopped", async () => {
  inside(one, 'systemctl stop tserf');

  expect(inside(one, 'stat -c %U /run/tserf')).toBe('tserf');

  inside(one, 'systemctl start tserf');
  await eventually(() => expect(membersOf(one)).toEqual([`${one} alive`]), { withinMs: 30_000 });
});

test('the agent starts when its address appears long after boot', async () => {
  inside(one, "echo 'bind: 10.9.9.9' > /etc/tserf/vpn.yaml; systemctl restart tserf");
  onTestFinished(() => void inside(one, 'rm /etc/tserf/vpn.yaml; systemctl restart tserf'));
  // Wait for more than five restarts, which is when systemd would give up by default.
  const restarts = () => Number(inside(one, 'systemctl show -P NRestarts tserf'));
  await eventually(() => expect(restarts()).toBeGreaterThan(5), { withinMs: 60_000, everyMs: 500 });

  inside(one, 'ip address add 10.9.9.9/32 dev lo');

  await eventually(() => expect(inside(one, 'tserf members')).toContain('10.9.9.9:7946'), {
    withinMs: 30_000,
  });
});

test('an agent without netlink sockets reports the setting that blocks them', async () => {
  inside(
    one,
    `systemd-run -p 'RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6' -p StandardOutput=file:/run/output \\
      tserf agent -bind=0.0.0.0:7947 -rpc-addr=127.0.0.1:7374`,
  );

  await eventually(
    () =>
      expect(inside(one, 'cat /run/output')).toContain('add AF_NETLINK to RestrictAddressFamilies'),
    { withinMs: 30_000 },
  );
});

describe('a handler', () => {
  /** Runs a command through the agent, and returns its output and exit status. */
  function asHandler(command: string): string {
    const query = `tserf query -format=json -timeout=30s -early run '${command}'`;
    return JSON.parse(inside(one, query)).Responses[one].trim();
  }

  beforeAll(async () => {
    inside(
      one,
      `set -e
      cat > /etc/tserf/run.yaml <<'END'
handlers: [{ name: run, on: "query:run", script: 'sh -c "$(cat)" 2>&1; echo "status $?"' }]
END
      cat > /etc/systemd/system/shop.service <<'END'
[Service]
ExecStart=/bin/sh -c 'echo shop has started; test ! -e /run/broken && exec sleep infinity'
ExecReload=/usr/bin/test ! -e /run/broken
Restart=always
END
      systemctl daemon-reload
      systemctl restart tserf`,
    );
    await eventually(() => expect(asHandler('id -un')).toBe('tserf\nstatus 0'), {
      withinMs: 30_000,
    });
  });

  test('cannot become root through a setuid executable, or write to /usr', () => {
    inside(one, 'install -m 4755 /usr/bin/id /opt/id; install -d -o tserf /usr/local/open');

    expect(asHandler('/opt/id -un')).toBe('tserf\nstatus 0');
    expect(asHandler('touch /usr/local/open/file')).toContain('Read-only file system');
    expect(asHandler('unshare --user true')).toContain('Operation not permitted');
  });

  test('controls a service and reads its log once root has listed it', () => {
    expect(asHandler('tserf unit restart shop')).toMatch(/shop is not listed in .*\nstatus 1$/);
    for (const block of serviceGuide('Reload and restart other services'))
      inside(one, block.replace('haproxy', 'shop'));

    expect(asHandler('tserf unit restart shop && tserf unit reload shop.service')).toBe('status 0');
    expect(inside(one, 'systemctl is-active shop')).toBe('active');
    expect(asHandler('tserf unit log shop')).toContain('shop has started');
    expect(asHandler('tserf unit log -lines=1 shop').split('\n')).toHaveLength(2);
  });

  test('is notified of a failed reload, and restarts a service that has hit its start limit', async () => {
    inside(one, 'touch /run/broken');
    expect(asHandler('tserf unit reload shop')).toMatch(/Job for shop.service failed.*status 1$/s);
    inside(one, 'systemctl restart shop');
    await eventually(() => inside(one, 'systemctl is-failed shop'), { withinMs: 30_000 });

    inside(one, 'rm /run/broken');

    expect(asHandler('tserf unit restart shop')).toBe('status 0');
  });

  test('cannot change the allow list', () => {
    expect(asHandler('echo nginx >> /etc/tserf-control/units')).toContain('Permission denied');
  });
});

describe('the root script', () => {
  const send = (request: string) => sendToRootScript(one, request);

  test.each([
    ['', 'unknown request'],
    ['unit stop shop', 'unknown request'],
    ['unit restart shop nginx', 'unknown request'],
    ['unit restart shop\nunit restart nginx', 'invalid request'],
    ['unit restart sho*', 'invalid request'],
    ['unit restart $(id)', 'invalid request'],
    ['unit restart --all', 'invalid unit name'],
    ['unit restart .service', 'invalid unit name'],
    ['unit restart sho', 'not listed'],
    ['unit restart sho.', 'not listed'],
    ['unit restart shop.socket', 'not listed'],
    ['unit log nginx 20', 'not listed'],
    ['unit log shop all', 'number of lines'],
  ])('refuses %j', (request, reason) => {
    expect(send(request)).toMatch(new RegExp(`^.*${reason}.*\nexit 1$`));
  });

  test.each(['/etc/tserf-control', '/etc/tserf-control/units'])(
    'refuses everything if the agent can write %s',
    (path) => {
      inside(one, `chown tserf ${path}`);
      onTestFinished(() => void inside(one, `chown root ${path}`));

      expect(send('unit restart shop')).toContain(`${path} must belong to root`);
    },
  );

  test('is inaccessible to the tserf group', () => {
    expect(failureOf(one, 'runuser -u nobody -g tserf -- tserf unit log shop')).toContain(
      'only root and the tserf user may use this socket',
    );
  });
});

test('an upgrade is invisible to other members, and keeps the configuration', async () => {
  inside(other, install);
  const key = inside(one, 'grep ^encrypt_key /etc/tserf/agent.yaml');
  // On a busy test machine, a restart can take longer than the `lan` profile suspects a member.
  inside(one, "echo 'profile: wan' >> /etc/tserf/agent.yaml");
  for (const each of [one, other]) {
    inside(each, `sed -i 's|^encrypt_key.*|${key}|' /etc/tserf/agent.yaml`);
    inside(each, `sed -i "s/^bind:.*/bind: $(hostname -i)/" /etc/tserf/agent.yaml`);
    inside(each, 'systemctl restart tserf');
  }
  const address = inside(one, 'hostname -i');
  const both = [`${one} alive`, `${other} alive`];
  await eventually(() => inside(other, `tserf join ${address}`), { withinMs: 30_000 });
  await eventually(() => expect(membersOf(one)).toEqual(both), { withinMs: 30_000 });
  const events = () => inside(one, 'journalctl --unit=tserf | grep EventMember');
  const process = () => inside(other, 'pidof tserf');
  const eventsBefore = events();
  const processBefore = process();

  inside(other, 'sh /usr/lib/tserf/install.sh');

  expect(process()).not.toBe(processBefore);
  expect(membersOf(other)).toContain(`${other} alive`);
  await eventually(() => expect(membersOf(other)).toEqual(both), { withinMs: 30_000 });
  expect(events()).toBe(eventsBefore);
});

test('an upgrade checks the configuration as the user tserf, and changes nothing if it is invalid', () => {
  const state = 'pidof tserf; stat -c %i /usr/lib/tserf/node; dpkg-query -s tserf | grep ^Status';
  const before = inside(other, state);
  inside(
    other,
    `echo 'throw new Error("loaded by " + process.getBuiltinModule("os").userInfo().username)' > /etc/tserf/broken.mjs
    echo 'handlers: [{ use: ./broken.mjs }]' > /etc/tserf/broken.yaml`,
  );
  onTestFinished(() => void inside(other, 'rm /etc/tserf/broken.*'));

  const output = failureOf(other, `dpkg -i /dist/tserf-${process.arch}.deb`);

  expect(output).toMatch(/rejects the configuration.*loaded by tserf/s);
  expect(inside(other, state)).toBe(before);
});

test('purge leaves the cluster and deletes all files', async () => {
  inside(other, 'apt-get purge --yes tserf');

  const left = [`${one} alive`, `${other} left`];
  await eventually(() => expect(membersOf(one)).toEqual(left), { withinMs: 10_000 });
  // Exclude /root, because the compile cache that a user's commands create belongs to that user.
  expect(inside(other, 'find / -xdev -name "*tserf*" -not -path "/root/*"')).toBe('');
});
