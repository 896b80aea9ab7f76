// @module-tag nightly
// @module-tag needs/debian-servers
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease, removeServers } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { Laptop, on, outputOf } from '../harness/laptop.ts';
import { killAll } from '../harness/processes.ts';
import { thisClone } from '../harness/released.ts';

/* Runs `tserf setup` from this clone, against servers with sshd. The tests build on each other. */

const hosts = ['web-1', 'web-2', 'web-3', 'test-1', 'test-2', 'demo-1'] as const;
const laptop = new Laptop();
let releaseDir: string;

const pidOf = (host: string) => on(host, 'systemctl show -P MainPID tserf');
const stateOf = (host: string) =>
  pidOf(host) + on(host, "find /etc/tserf* /usr/lib/tserf/node -printf '%p %C@\\n'");

const first = 'setup ssh://root@web-1 -config=server -install=caddy -trust-domain=production';
const both = 'setup ssh://root@web-1 ssh://ada@web-2 -config=server';

const tserf = (line: string, exitCode = 0) => laptop.run(`tserf ${line}`, exitCode);

async function answering(line: string, question: RegExp, answer: string): Promise<string> {
  const running = laptop.start(`script -qec 'tserf ${line}' /dev/null`);
  await running.printed(question);
  running.child.stdin?.write(`${answer}\r`);
  return outputOf(running);
}

beforeAll(async () => {
  releaseDir = await buildRelease();
  await Promise.all(hosts.map((host) => laptop.addServer(host)));
  laptop.addHost('gone', '127.0.0.1', 1);
  laptop.write(
    'server/shop.yaml',
    'handlers: [{ use: "@tserf/handlers/deploy", with: { apps: { shop: {} } } }]',
  );
  // On a busy machine, a restart can outlast the default profile's failure timeout.
  laptop.write('server/patient.yaml', 'profile: wan');
  laptop.write('server/hosts/web-1/proxy.yaml', 'tags: { role: proxy }');
});

afterAll(async () => {
  await killAll();
  removeServers();
  laptop.remove();
});

test('no server is touched if one is unreachable, unsupported or needs a password', async () => {
  on('web-2', 'mv /run/systemd/system /run/systemd/hidden');
  const output = await tserf(
    'setup ssh://root@web-1 ssh://gone ssh://ada@web-2 ssh://bob@web-3',
    1,
  );
  on('web-2', 'mv /run/systemd/hidden /run/systemd/system');

  expect(output).toContain('ssh://gone: ssh could not connect');
  expect(output).toContain('ssh://ada@web-2: unsupported system');
  expect(output).toContain('ssh://bob@web-3: sudo needs a password');
  expect(await tserf(`${first} -dry-run`)).toContain('create the cluster');
  for (const host of hosts) expect(on(host, "find /etc /run /var -name 'tserf*'")).toBe('');
});

test('one command creates a cluster, which later commands use', async () => {
  expect(await tserf(first)).toMatch(/install tserf \d.*7946 TCP and UDP/s);

  on('web-1', 'command -v caddy');
  expect(await tserf('members')).toMatch(
    /Using the cluster 'production'.*\nweb-1 .* alive .*role=proxy/,
  );
  laptop.write('secrets.env', 'TOKEN=hidden');
  await answering('secret set shop -env-file=secrets.env', /\[y\/N\]/, 'y');
});

test('repeating it changes nothing', async () => {
  const before = stateOf('web-1');

  expect(await tserf(first)).toContain('ssh://root@web-1: no changes');
  expect(stateOf('web-1')).toBe(before);
});

test('a server joins despite interruptions, and the first stays as it is', async () => {
  const before = stateOf('web-1');
  const line = 'setup ssh://ada@web-2 -config=server';
  const installing = laptop.start(`setsid tserf ${line}`);
  await installing.printed(/installing tserf/);
  process.kill(-installing.pid, 'SIGINT');
  const configuring = laptop.start(`tserf ${line}`);
  await configuring.printed(/checking the configuration/, 180_000);
  on('web-2', "kill -KILL $(pgrep -f '^/usr/lib/tserf/node .*configure-server')");
  await outputOf(configuring, 1);

  expect(await tserf(line)).toContain('tserf secret grant shop');
  expect(await tserf('tags -set=by=ada -rpc-addr=ssh://ada@web-2')).toContain('Success');
  expect(await tserf('members -name=web-2')).not.toContain('role=proxy');
  expect(await answering('secret grant shop', /\[y\/N\]/, 'y')).toContain('known host');
  expect(stateOf('web-1')).toBe(before);
});

test('files are added and removed without a restart', async () => {
  const pid = pidOf('web-1');
  laptop.write('server/zone.yaml', 'tags: { zone: a }');
  rmSync(join(laptop.dir, 'server/hosts'), { recursive: true });

  const output = await tserf(both);

  expect(output).not.toContain('secret grant');
  expect(on('web-1', 'tserf info')).not.toContain('role = proxy');
  expect(on('web-2', 'tserf info')).toContain('zone = a');
  expect(pidOf('web-1'), output + on('web-1', 'journalctl -u tserf -n 40')).toBe(pid);
});

test.each([
  ['tagz: {}', 'no server was changed', true],
  ['interface: missing0', 'no such network interface', true],
  ['rpc_addr: 127.0.0.1:22', 'the agent has exited', false],
])('with "%s", the agents keep their configuration', async (text, message, keepsRunning) => {
  const pid = pidOf('web-1');
  const second = stateOf('web-2');
  laptop.write('server/zone.yaml', text);
  const output = await tserf(both, 1);
  laptop.write('server/zone.yaml', 'tags: { zone: a }');

  expect(output).toContain(message);
  expect(on('web-1', 'cat /etc/tserf/zone.yaml; tserf info')).toMatch(/zone: a.*zone = a/s);
  expect(pidOf('web-1') === pid).toBe(keepsRunning);
  expect(stateOf('web-2')).toBe(second);
});

test("another name creates a second cluster, here with sudo's password", async () => {
  const line = 'setup ssh://bob@web-3 -trust-domain=staging -self-managed';
  const output = await answering(line, /Password for sudo/, 'sesame');

  expect(output).toContain("For 'production', pass -rpc-addr=ssh://root@web-1");
  // An invitation starts with zlib's header.
  expect(output + readFileSync(`${laptop.dir}/arguments`, 'utf8')).not.toMatch(
    /sesame|eJ[\w-]{60}/,
  );
});

test('a member of another cluster is left untouched', async () => {
  const before = stateOf('web-2');

  const output = await tserf('setup ssh://root@web-2 -config=server -rpc-addr=ssh://root@web-3', 1);
  expect(output).toContain("it belongs to another cluster, 'production'");
  expect(stateOf('web-2')).toBe(before);
});

test('a single self-managed server is repaired, and accepts pushed configuration', async () => {
  laptop.write('rack.yaml', 'tags: { rack: b }');
  on('web-3', 'rm -r /etc/systemd/system/tserf.service.d /opt/tserf; systemctl daemon-reload');
  expect(await tserf('setup ssh://root@web-3 -rpc-addr=ssh://root@web-3')).toContain(
    'restore the files',
  );

  await tserf('push rack.yaml -path=/etc/tserf/rack.yaml');
  expect(on('web-3', 'tserf info')).toContain('rack = b');
});

test("the agent's links don't make root write elsewhere", async () => {
  const line = 'setup ssh://root@web-3 -rpc-addr=ssh://root@web-3 -config=linked';
  laptop.write('linked/hooks/job', '#!/bin/sh', 0o755);
  on('web-3', 'runuser -u tserf -- ln -s /usr/local/sbin /etc/tserf/hooks');

  expect(await tserf(line, 1)).toContain('permission denied');
  expect(on('web-3', 'ls -A /usr/local/sbin; rm /etc/tserf/hooks')).toBe('');
  await tserf(line);
  expect(on('web-3', "stat -c '%U %a' /etc/tserf/hooks/job")).toBe('tserf 750');
  expect(await tserf(line)).toContain('no changes');
});

test('one command creates a cluster of several new servers', async () => {
  const line =
    'setup ssh://root@test-1 ssh://ada@test-2 -config=server -trust-domain=test -operator=key.pub';

  expect(await tserf(line)).toContain('test-2 is healthy, in a cluster of 2 members');
  expect((await tserf('members')).match(/test-\d .* alive/g)).toHaveLength(2);
  expect((await tserf(line)).match(/no changes/g)).toHaveLength(2);
});

test('-bind and -operator can only repeat what is in effect', async () => {
  const line = 'setup ssh://root@test-1 -config=server';
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', `${laptop.dir}/other`]);
  laptop.write('server/rack.yaml', 'tags: { rack: c }');
  const before = stateOf('test-1');

  expect(await tserf(`${line} -bind=127.0.0.1`, 1)).toContain('-bind cannot move a member');
  expect(await tserf(`${line} -operator=other.pub`, 1)).toContain('tserf operators add');
  expect(stateOf('test-1')).toBe(before);
  await tserf(`${line} -bind=${on('test-1', 'hostname -i')} -operator=key.pub`);
});

test('a member whose state is gone is told so, and can rejoin', async () => {
  const line = 'setup ssh://root@test-1 ssh://ada@test-2 -config=server';
  on('test-1', 'systemctl stop tserf; rm -r /var/lib/tserf');

  expect(await tserf(line, 1)).toContain('state is gone');
  expect(on('test-1', '! tserf init 2>&1')).toContain('state is gone');
  const { next } = JSON.parse(on('test-2', 'tserf init -format=json'));
  const [join = 'false'] = /tserf join .*/.exec(on('test-1', `{ ${next}; } 2>&1`)) ?? [];
  await eventually(() => on('test-1', join), { withinMs: 60_000 });

  expect(await tserf(line)).toContain('test-2 is healthy, in a cluster of 2 members');
});

test('a tserf that is not in a clone installs the release, unless it was tampered with', async () => {
  const name = `tserf-${process.arch}.deb`;
  cpSync(releaseDir, join(laptop.dir, 'mirror'), { recursive: true });
  execFileSync('dpkg-deb', ['--extract', join(releaseDir, name), join(laptop.dir, 'installed')]);
  const setup = `env TSERF_URL=file://${laptop.dir}/mirror TSERF_RELEASE_KEY=mirror/test-key.pem \
    installed/usr/lib/tserf/tserf setup ssh://root@demo-1 -trust-domain=demo`;

  laptop.write(`mirror/${name}`, 'forged');
  for (const flag of ['-dry-run', ''])
    expect(await laptop.run(`${setup} ${flag}`, 1)).toContain('does not match the signed');
  expect(on('demo-1', "find /etc /run /var -name 'tserf*'")).toBe('');

  cpSync(join(releaseDir, name), join(laptop.dir, 'mirror', name));
  expect(await laptop.run(setup)).toContain('Downloading');
  expect(on('demo-1', 'tserf members')).toMatch(/demo-1 .* alive/);
  expect(await laptop.run(setup)).not.toContain('Downloading');
});

test('only -package downgrades a server', async () => {
  const line = 'setup ssh://root@demo-1';
  on(
    'demo-1',
    `sed -i '2i [ "$1" != version ] || exec echo 9.0.0' /usr/lib/tserf/tserf
    rm /etc/tserf-control/setup-package`,
  );

  expect(await tserf(line)).toMatch(/keeps tserf 9.0.0, which is newer.*no changes/s);
  await tserf(`${line} -package=mirror`);
  expect(on('demo-1', 'tserf version')).not.toContain('9.0.0');
});

test("a failed upgrade shows the agent's error, and a way back that works", async () => {
  const line = 'setup ssh://root@demo-1';
  laptop.write(
    'break.sh',
    `dpkg-deb --raw-extract mirror/*.deb unpacked; rm unpacked/DEBIAN/md5sums
    sed -i 's/^Version: .*/Version: 9.0.0/' unpacked/DEBIAN/control
    sed -i -e '2i [ "$1" != version ] || exec echo 9.0.0' \\
      -e '2i [ "$1" != agent ] || exec /usr/lib/tserf/node --eval "require(String(/locked by/))"' \\
      unpacked/usr/lib/tserf/tserf
    mkdir broken; dpkg-deb -Znone --root-owner-group --build unpacked broken/tserf-${process.arch}.deb`,
  );
  await laptop.run('sh -e break.sh');

  const output = await tserf(`${line} -package=broken -timeout=20s`, 1);

  expect(output).toMatch(/has not come up.*Cannot find module '\/locked by\/'/s);
  expect(output).toContain(`upgrade tserf from ${thisClone.version} to 9.0.0`);
  expect(output).toContain(`-package=OLD, where OLD is the package of tserf ${thisClone.version}`);
  expect(output).not.toMatch(/\\r|dpkg|package manager/);
  expect(await tserf(`${line} -package=broken`, 1)).toMatch(
    /Cannot find module.*last tserf that worked/s,
  );
  expect(await tserf(line, 1)).toMatch(/pass -package.*Cannot find module/s);

  expect(await tserf(`${line} -package=mirror`)).toContain(
    `downgrade tserf from 9.0.0 to ${thisClone.version}`,
  );
  expect(on('demo-1', 'dpkg --audit; tserf members')).toMatch(/^demo-1 .* alive/);
  expect(await tserf(`${line} -package=mirror`)).toContain('no changes');
});

const groupsOfAgent = () => on('demo-1', `ps -o supgrp= ${pidOf('demo-1')}`);

test("only an app with 'image' in the operator's files gives the agent the group docker", async () => {
  const line = 'setup ssh://root@demo-1 -config=containers';
  const app =
    'handlers: [{ use: "@tserf/handlers/deploy", with: { apps: { shop: { image: shop } } } }]';
  // The server is offline, so this stands in for Docker's packages.
  on(
    'demo-1',
    `sed -i '2i case "$*" in *docker.io) exec groupadd -f docker ;; *docker-cli) exit ;; esac' /usr/local/bin/apt-get`,
  );
  laptop.write('containers/shop.yaml', app);
  expect(await tserf(line, 1)).toMatch(/no server was changed.*no group docker.*-install/s);
  expect(await tserf(`${line} -install=docker-cli`, 1)).toMatch(/no group docker.*-install/s);

  laptop.write('containers/taken.yaml', 'rpc_addr: 127.0.0.1:22');
  expect(await tserf(`${line} -install=docker.io`, 1)).toContain('keeps its previous');
  rmSync(join(laptop.dir, 'containers/taken.yaml'));
  expect(groupsOfAgent()).not.toContain('docker');

  on('demo-1', `echo '${app}' > /etc/tserf/planted.yaml`);
  expect(await tserf('setup ssh://root@demo-1')).toContain('no changes');
  expect(on('demo-1', 'rm /etc/tserf/planted.yaml; id tserf; groupdel docker')).not.toContain(
    'docker',
  );

  expect(await tserf(`${line} -install=docker.io`)).toMatch(/group docker.*root in effect/);
  expect(groupsOfAgent()).toContain('docker');
  expect(await tserf(line)).toContain('no changes');

  on('demo-1', 'gpasswd -d tserf docker; systemctl restart tserf');
  await eventually(() => on('demo-1', 'tserf members'), { withinMs: 60_000 });
  on('demo-1', 'gpasswd -a tserf docker');
  await tserf(line);
  expect(groupsOfAgent()).toContain('docker');
});

test('the group docker ends with the last container app, unless it was added by hand', async () => {
  const line = 'setup ssh://root@demo-1 -config=containers';
  const app = readFileSync(join(laptop.dir, 'containers/shop.yaml'), 'utf8');
  laptop.write('containers/shop.yaml', 'tags: { app: none }');

  laptop.write('containers/taken.yaml', 'rpc_addr: 127.0.0.1:22');
  expect(await tserf(line, 1)).toMatch(/remove the agent from the group.*keeps its previous/s);
  rmSync(join(laptop.dir, 'containers/taken.yaml'));
  expect(groupsOfAgent()).toContain('docker');

  // This stands in for "docker ps".
  const fake = '/usr/local/bin/docker';
  on('demo-1', `printf '#!/bin/sh\\necho shop shop:1@sha256:0' > ${fake}; chmod +x ${fake}`);
  expect(await tserf(line)).toMatch(/stays in the group docker.*still runs shop/);
  expect(groupsOfAgent()).toContain('docker');

  on('demo-1', `rm ${fake}; echo '${app}' > /etc/tserf/own.yaml`);
  expect(await tserf(line)).toMatch(/stays in the group docker.*own\.yaml/);

  on('demo-1', 'rm /etc/tserf/own.yaml');
  expect(await tserf(line)).toContain('remove the agent from the group docker');
  expect(groupsOfAgent()).not.toContain('docker');

  on('demo-1', 'gpasswd -a tserf docker');
  laptop.write('containers/shop.yaml', app);
  await tserf(line);
  laptop.write('containers/shop.yaml', 'tags: { app: none }');
  await tserf(line);
  expect(groupsOfAgent()).toContain('docker');
});

const withSite = 'setup ssh://root@demo-1 -config=site -install=caddy';

const writeSite = (directives: string) =>
  laptop.write(
    'site/caddy.yaml',
    `handlers:
      - use: "@tserf/handlers/caddy"
        with: { sites: { "http://shop.localhost": { service: shop, directives: ${directives} } } }`,
  );

/** A redirect works although no app is deployed. */
const visit = () => on('demo-1', 'curl -fsSI http://shop.localhost/hello');

/** Runs a Perl program as a service, until the file /run/NAME shows that it has got that far. */
async function startPerl(name: string, program: string): Promise<void> {
  on(
    'demo-1',
    `systemd-run --unit=${name} perl -MIO::Socket::INET -MFcntl -e '${program} or die; mkdir "/run/${name}"; sleep'`,
  );
  await eventually(() => on('demo-1', `rmdir /run/${name}`), { withinMs: 60_000 });
}

test("a program on Caddy's port is named before anything changes", async () => {
  writeSite('redir /hello /world');
  await startPerl('web', 'our @s = IO::Socket::INET->new(Listen => 1, LocalPort => 80)');
  const before = stateOf('demo-1');

  expect(await tserf(withSite, 1)).toContain('perl (web.service) listens on port 80');
  expect(stateOf('demo-1') + on('demo-1', '! command -v caddy')).toBe(before);
  on('demo-1', 'systemctl stop web');
});

test('a busy package manager is waited for, whichever lock it holds', async () => {
  const locks = {
    lists: '/var/lib/apt/lists/lock',
    frontend: '/var/lib/dpkg/lock-frontend',
    archives: '/var/cache/apt/archives/lock',
  };
  // This update takes its lock, but needs no network and keeps the lists.
  on(
    'demo-1',
    `echo '[ "$1" != update ] || set -- "$@" --no-list-cleanup -oDir::Etc::SourceList=/dev/null -oDir::Etc::SourceParts=/dev/null
    exec /usr/bin/apt-get "$@"' > /usr/local/bin/apt-get`,
  );
  for (const [name, path] of Object.entries(locks))
    await startPerl(
      name,
      `open(F, ">>", "${path}") and fcntl(F, F_SETLK, $_ = pack("sx30", F_WRLCK))`,
    );
  expect(await tserf(`${withSite} -timeout=1s`, 1)).toMatch(/still busy.*lists\/lock.*-timeout/);

  const running = laptop.start(`tserf ${withSite}`);
  for (const [name, path] of Object.entries(locks)) {
    await running.printed(new RegExp(`waiting for the package manager.*${path}.*perl`), 120_000);
    on('demo-1', `systemctl stop ${name}`);
  }

  await outputOf(running);
  expect(visit()).toContain('Location: /world');
});

test('sites that Caddy refuses are undone', async () => {
  writeSite('nonsense');
  const output = await tserf(withSite, 1);
  writeSite('redir /hello /world');

  expect(output).toMatch(/closes all its WebSockets.*unrecognized directive.*keeps its previous/s);
  expect(visit()).toContain('Location: /world');
});

test('repeating it starts what has stopped, and restores what was deleted', async () => {
  const line = 'setup ssh://root@demo-1';
  const files = [
    '/usr/lib/systemd/system/tserf-app-.service.d/10-sandbox.conf',
    '/etc/systemd/system/caddy.service.d/10-tserf.conf',
  ].join(' ');
  on(
    'demo-1',
    `systemctl disable --now tserf caddy; rm ${files}; systemctl daemon-reload
    echo import missing >> /etc/caddy/Caddyfile`,
  );

  expect(await tserf(line, 1)).toMatch(
    /restore \S+10-sandbox.conf.*enable the agent.*start Caddy.*Caddy does not start.*Caddyfile/s,
  );
  on('demo-1', "sed -i '$d' /etc/caddy/Caddyfile");
  await tserf(line);

  on('demo-1', `ls ${files}`);
  expect(on('demo-1', 'systemctl is-enabled tserf caddy')).toBe('enabled\nenabled');
  expect(visit()).toContain('Location: /world');
  expect(await tserf(line)).toContain('no changes');
});

test('a configuration stays while the agent is still starting', async () => {
  laptop.write('site/slow.yaml', 'handlers: [{ use: ./slow.mjs }]');
  laptop.write(
    'site/slow.mjs',
    `import { existsSync } from 'node:fs';
    import { setTimeout } from 'node:timers/promises';
    export default {
      name: 'slow',
      async setup({ signal }) {
        while (!existsSync('/run/ready')) await setTimeout(100, undefined, { signal });
      },
      onMembers() {},
    };`,
  );

  expect(await tserf(`${withSite} -timeout=20s`, 1)).toMatch(
    /slow is starting.*keeps the new configuration/s,
  );
  on('demo-1', 'ls /etc/tserf/slow.yaml; touch /run/ready');
  await tserf(withSite);
});
