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
import { docker, inside, membersOf } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf } from '../harness/pages.ts';

/* Installs the package on Debian 12 servers. */

const one = `debian-one-${process.pid}`;
const other = `debian-other-${process.pid}`;

beforeAll(async () => {
  // Remove any network left over from an interrupted run, since it would have the same addresses.
  docker('network', 'prune', '--force', '--filter=label=tserf-test');
  docker('network', 'create', '--label=tserf-test', '--subnet=10.0.0.0/24', network);
  await buildRelease(`${process.arch}.deb`);
  for (const name of [one, other]) startServer(name, [`--hostname=${name}`]);
}, 900_000);
afterAll(() => {
  removeServers();
  docker('network', 'rm', network);
});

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

/** The machines of docs/guides/haproxy-and-nginx.md. */
const addresses = { balancer: 5, 'web-1': 11, 'web-2': 12, 'web-3': 13 };
const network = `haproxy-and-nginx-${process.pid}`;
const machine = (name: keyof typeof addresses) => `${name}-${process.pid}`;
const webServers = [machine('web-1'), machine('web-2'), machine('web-3')];
const balancer = machine('balancer');

/** The machines on which each section's commands run. */
const places: Readonly<Record<string, readonly string[]>> = {
  // `buildRelease` has already done this.
  'Build the package': [],
  'All machines: install tserf': [balancer, ...webServers],
  'Web servers': webServers,
  'All machines: alerts': [balancer, ...webServers],
  'A web server dies': [machine('web-2')],
};

/** Stand-ins for the internet and the reader's secrets. */
const own: Record<string, string> = {
  './tserf-x64.deb': `/dist/tserf-${process.arch}.deb`,
  'apt-get update && ': '',
  'topic: TOPIC': 'topic: shop, server: "http://10.0.0.5:9999"',
};

test('the guide works from empty servers through a deploy, a broken release and a dead server', async () => {
  for (const [name, address] of Object.entries(addresses))
    startServer(machine(name as keyof typeof addresses), [
      `--hostname=${name}`,
      `--network=${network}`,
      `--ip=10.0.0.${address}`,
    ]);
  for (const name of [balancer, ...webServers]) await untilBooted(name);

  // Everything is preinstalled in the image, because the machines have no internet access.
  inside(balancer, 'systemctl stop nginx');

  let printed = '';
  for (const { heading, language, line, text } of blocksOf('docs/guides/haproxy-and-nginx.md')) {
    // haproxy.test.ts follows the rest of the page.
    if (heading === 'An app behind HAProxy') break;
    if (language === '') {
      for (const expected of text.trim().split('\n'))
        expect(words(printed)).toContain(words(expected));
      continue;
    }
    const command = Object.entries(own).reduce((all, [word, by]) => all.replaceAll(word, by), text);
    for (const name of places[heading] ?? [balancer])
      try {
        printed = inside(name, `set -e\n${command}`);
      } catch (error) {
        throw new Error(`docs/guides/haproxy-and-nginx.md:${line} on ${name}: ${error}`, {
          cause: error,
        });
      }
    if (heading === 'Create the cluster') own['INVITATION'] = /echo (\S+)/.exec(printed)?.[1] ?? '';
    if (heading.endsWith('install tserf')) docker('exec', '--detach', balancer, 'sh', '-c', ntfy);
  }

  await isTold('shop: 2 of 3 serving; down on web-2');
  expect(inside(balancer, 'tserf members')).toContain('down=shop');
  inside(machine('web-2'), 'systemctl start nginx');
  await isTold('shop: 3 of 3 serving; up again on web-2');
  expect(inside(balancer, 'cat /messages').match(/"message":"[^"]*down on web-2/g)).toHaveLength(1);
  expect(inside(machine('web-3'), 'tserf history -verify /var/lib/tserf/*/audit.jsonl')).toMatch(
    /audit\.jsonl +[1-9]/,
  );
  expect(inside(balancer, 'cd /etc/tserf; stat -Lc "%U:%G %a" agent.yaml operators')).toBe(
    'root:tserf 640\ntserf:tserf 640',
  );
}, 1_200_000);

test('after tserf init, an admin can push a new operators file', () => {
  inside(balancer, '(cat /etc/tserf/operators; echo "# pushed") > /root/operators');
  inside(balancer, 'tserf push /root/operators -path /etc/tserf/operators');

  for (const name of [balancer, ...webServers])
    expect(inside(name, 'cat /etc/tserf/operators')).toContain('# pushed');
});

test('a rotated key survives a restart of the service', async () => {
  const web = machine('web-3');
  const keyring = () => inside(web, 'cat /var/lib/tserf/keyring');
  const before = keyring();

  inside(balancer, 'tserf keys rotate');
  inside(web, 'systemctl restart tserf');

  expect(keyring()).not.toContain(JSON.parse(before)[0]);
  const list = () => inside(web, 'tserf keys -list');
  await eventually(() => expect(list()).toContain('[4/4]'), { withinMs: 60_000 });
});

test('tserf init signs the key for secrets with a host key that the service cannot read', async () => {
  const web = machine('web-1');
  const hostKey = '/etc/ssh/ssh_host_ed25519_key';
  const saved = '/var/lib/tserf/web-1/secret.key.signed';
  inside(web, `ssh-keygen -q -t ed25519 -N "" -f ${hostKey}`);
  inside(balancer, `echo "web-1 ${inside(web, `cat ${hostKey}.pub`)}" >> /root/.ssh/known_hosts`);

  inside(web, `echo untouched > /etc/of-root; runuser -u tserf -- ln -sf /etc/of-root ${saved}`);
  expect(inside(web, 'tserf init')).toContain('no signed key: EACCES');
  expect(inside(web, 'cat /etc/of-root')).toBe('untouched');

  inside(web, `rm ${saved}`);
  const key = inside(web, 'tserf push key');
  expect(inside(web, 'tserf init')).toContain(`${key}, signed for web-1`);
  const push = 'tserf push -secret /etc/hostname -path /etc/db.env -to name=web-1 2>&1 || true';
  inside(web, 'echo "    with: { files: [{ path: /etc/db.env }] }" >> /etc/tserf/config-push.yaml');
  inside(web, 'systemctl reload tserf');
  await eventually(() => expect(inside(balancer, push)).toContain(`known host  ${key}  web-1`), {
    withinMs: 30_000,
  });
});

test('a reload fails if the configuration is invalid, and a restart is not logged as a failure', async () => {
  const web = machine('web-1');
  const reload = () => inside(web, 'systemctl reload tserf 2>/dev/null && echo ok || echo failed');
  const failures = () => inside(web, 'journalctl -u tserf | grep -c "Failed with result" || true');

  inside(web, 'echo "tags: [" > /etc/tserf/typo.yaml');
  expect(reload()).toBe('failed');
  inside(web, 'rm /etc/tserf/typo.yaml');
  expect(reload()).toBe('ok');

  const before = failures();
  inside(web, 'systemctl restart tserf');
  await eventually(() => expect(inside(web, 'tserf members')).toContain('balancer'), {
    withinMs: 60_000,
  });
  expect(failures()).toBe(before);
});

const words = (text: string) => text.replace(/\s+/g, ' ');

/** A fake ntfy server that records push notifications. */
const ntfy = `/usr/lib/tserf/node -e '
  http.createServer((request, response) => {
    request.on("data", (part) => fs.appendFileSync("/messages", part)).on("end", () => response.end());
  }).listen(9999, "10.0.0.5")'`;

const isTold = (text: string) =>
  eventually(() => expect(inside(balancer, 'cat /messages')).toContain(text), {
    withinMs: 60_000,
  });
