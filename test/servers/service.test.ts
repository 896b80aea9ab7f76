// @module-tag nightly
// @module-tag needs/debian-servers
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  buildRelease,
  failureOf,
  install,
  removeServers,
  serviceGuide,
  startServer,
  untilBooted,
} from '../harness/debian-servers.ts';
import { inside, membersOf } from '../harness/docker.ts';
import { buildDebianImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { root } from '../harness/pages.ts';

/*
 * Follows docs/guides/service.md on two servers. One uses the packaged unit, and the other the
 * stricter drop-in.
 */

beforeAll(() => buildRelease(process.arch));

describe.each(['bookworm', 'trixie'] as const)('on %s', (release) => {
  const plain = `${release}-plain-${process.pid}`;
  const strict = `${release}-strict-${process.pid}`;
  const servers = [plain, strict];
  /** For tests that take minutes, and hardly depend on the version of systemd. */
  const slow = { tags: [release === 'bookworm' ? 'nightly' : 'weekly'] };

  const onBoth = (command: string) => servers.map((server) => inside(server, `set -e\n${command}`));
  const untilJoined = () =>
    eventually(
      () => {
        for (const server of servers)
          expect(membersOf(server)).toEqual(servers.map((name) => `${name} alive`));
      },
      { withinMs: 60_000, everyMs: 500 },
    );

  beforeAll(async () => {
    for (const server of servers)
      startServer(server, [`--hostname=${server}`], buildDebianImage(release));
    for (const server of servers) await untilBooted(server);
    inside(plain, install);
    // Without dpkg, the installer falls back to the tarball.
    inside(strict, `mv /usr/bin/dpkg /root; ${install}`);
    inside(plain, "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519");
    const invitation = /echo (\S+)/.exec(inside(plain, 'tserf init -trust-domain test'))?.[1];
    inside(strict, `echo ${invitation} | tserf init -join`);
    // On a busy machine, a restart can outlast the default profile's failure timeout.
    onBoth("echo 'profile: wan' > /etc/tserf/patient.yaml");
    onBoth('install -d -o tserf /srv/shop; systemctl restart tserf');
    for (const block of serviceGuide('Confinement')) inside(strict, block);
    await untilJoined();
  });
  afterAll(removeServers);

  test('listing a unit that is not installed grants nothing', () => {
    inside(plain, 'echo missing >> /etc/tserf-control/units');

    expect(failureOf(plain, 'runuser -u tserf -- tserf unit restart missing')).toContain(
      'missing.service not found',
    );
  });

  test('a push to /etc reloads nginx, and needs a listed path under the drop-in', async () => {
    onBoth(`chown tserf /etc/nginx/conf.d; echo nginx >> /etc/tserf-control/units
      cat > /etc/tserf/nginx.yaml <<'END'
handlers:
  - use: "@tserf/handlers/config-push"
    with:
      files: [{ path: /etc/nginx/conf.d/*.conf, reload: tserf unit reload nginx }]
END
      systemctl restart tserf`);
    await untilJoined();
    const push = (body: string, to = '') =>
      `echo 'server { listen 81; ${body}; }' > /root/site.conf
      tserf push ${to} -path /etc/nginx/conf.d/site.conf /root/site.conf`;

    expect(failureOf(plain, push('return 200 one', `-to name=${strict}`))).toContain(
      'has no permission to create files in /etc/nginx/conf.d',
    );

    inside(
      strict,
      `echo ReadWritePaths=/etc/nginx/conf.d >> /etc/systemd/system/tserf.service.d/strict.conf
      systemctl daemon-reload; systemctl restart tserf`,
    );
    await untilJoined();
    inside(plain, push('return 200 two'));
    await eventually(() => expect(onBoth('curl -s 127.0.0.1:81')).toEqual(['two', 'two']), {
      withinMs: 30_000,
    });
    expect(failureOf(plain, push('nonsense'))).toContain('Job for nginx.service failed');
    onBoth('nginx -t');
  });

  test('a deploy to /srv restarts the app, and shows the log of a broken release', async () => {
    onBoth(`echo shop >> /etc/tserf-control/units
      cat > /etc/systemd/system/shop.service <<'END'
[Service]
ExecStart=/usr/lib/tserf/node /srv/shop/current/server.cjs
DynamicUser=yes
Restart=always
END
      cat > /etc/tserf/shop.yaml <<'END'
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      apps:
        shop:
          dir: /srv/shop
          after: tserf unit restart shop
          log: tserf unit log -lines=100 shop
          health: http://127.0.0.1:8080/
          health_timeout: 10s
          healthy_for: 1s
END
      systemctl daemon-reload; systemctl restart tserf`);
    await untilJoined();
    const deploy = (version: string, code: string) =>
      `cd /root; echo '${code}' > server.cjs; tar -czf shop.tar.gz server.cjs
      tserf deploy shop ${version} shop.tar.gz`;

    inside(plain, deploy('1', 'require("http").createServer((_, r) => r.end("1")).listen(8080)'));
    const failure = failureOf(plain, deploy('2', 'console.log("no database")'));

    expect(failure).toContain('no database');
    expect(onBoth('curl -s 127.0.0.1:8080')).toEqual(['1', '1']);
  });

  test(
    'the agents replace their own executable and configuration, but nothing that root runs',
    slow,
    async () => {
      const [prepare = '', push = ''] = serviceGuide('Change all nodes');
      const [deploy = ''] = serviceGuide('Upgrade with a deploy', 'upgrading.md');
      // These servers have no sshd, so each sets itself up through a stand-in for ssh.
      onBoth(`mkdir /root/bin; echo 'for last; do :; done; exec sh -c "$last"' > /root/bin/ssh
      chmod +x /root/bin/ssh; export PATH=/root/bin:$PATH TSERF_RPC_ADDR=ssh://self
      ${prepare.replace(/ssh:.*/, 'ssh://self')}`);
      await untilJoined();

      inside(
        plain,
        `cd /root; sh /usr/lib/tserf/install.sh --download tserf-${process.arch}.tar.gz`,
      );
      inside(plain, `cd /root\n${deploy.replace('x64', process.arch)}`);
      inside(plain, "cd /root; echo 'tags: { role: web }' > common.yaml");
      inside(plain, "cd /root; echo 'tags: { pool: a }' > web.yaml");
      inside(plain, `cd /root\n${push}`);

      const executable = 'readlink /proc/$(systemctl show -P MainPID tserf)/exe';
      for (const server of servers) {
        expect(inside(server, `runuser -u tserf -- ${executable}`)).toContain(
          '/opt/tserf/releases/',
        );
        expect(inside(server, 'tserf info')).toContain('pool = a');
        expect(inside(server, 'readlink -f $(command -v tserf)')).toBe('/usr/lib/tserf/tserf');
        // Nothing can be reached through a directory that the user may not enter.
        const writable =
          'find /usr /etc/systemd /etc/tserf-control ! -type l -writable -print -o -type d ! -executable -prune';
        expect(inside(server, `cd /; runuser -u tserf -- ${writable}`)).toBe('');
      }
    },
  );

  test('the prepared nodes get their configuration from a directory in Git', slow, () => {
    const readme = readFileSync(join(root, 'docs/plugins/config-push.md'), 'utf8');
    const [preview, push, status] =
      readme.match(/tserf push [^`\n]*\/etc\/tserf\b[^`\n]*(?=` \|)/g) ?? [];
    const inCheckout = (command = '') => inside(plain, `set -e; cd /root/cluster; ${command}`);
    const infos = () => onBoth('tserf info');
    inside(plain, 'mkdir -p /root/cluster/etc/tserf');
    inCheckout("echo 'tags: { zone: a }' > etc/tserf/zone.yaml");
    inCheckout("echo 'tags: { rack: b }' > etc/tserf/rack.yaml");

    expect(inCheckout(preview)).toContain('+ /etc/tserf/zone.yaml');
    onBoth('test ! -e /etc/tserf/zone.yaml');
    inCheckout(push);
    for (const info of infos()) expect(info).toMatch(/rack = b.*zone = a/s);

    inCheckout("echo 'tagz: { zone: c }' > etc/tserf/zone.yaml");
    expect(failureOf(plain, `cd /root/cluster; ${preview}`)).toContain("'tagz'");

    inCheckout("echo 'tags: { zone: c }' > etc/tserf/zone.yaml; rm etc/tserf/rack.yaml");
    expect(inCheckout(preview)).toContain('+tags: { zone: c }');
    inCheckout(push);
    for (const info of infos()) {
      expect(info).toContain('zone = c');
      expect(info).not.toContain('rack');
    }

    inCheckout(status);
    inside(strict, "runuser -u tserf -- sh -c 'echo >> /etc/tserf/zone.yaml'");
    expect(failureOf(plain, `${status}`)).toContain('zone.yaml');
  });
});
