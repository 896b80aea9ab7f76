// @module-tag nightly
// @module-tag needs/debian-servers
// Debian's Caddy under systemd. See docs/plugins/caddy.md. The tests build on each other.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease, caddyCa, install, powerOn } from '../harness/debian-servers.ts';
import { Site } from '../harness/debian-site.ts';
import { docker } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf } from '../harness/pages.ts';

/** Caddy uses its own CA for this name. */
const domain = 'shop.localhost';
/** With HTTP/2, this curl fails if the response is complete before it has sent its body. */
const visit = `curl -fsS --http1.1 --cacert ${caddyCa} -d order https://${domain}/`;

const dropIn = '/etc/systemd/system/caddy.service.d/10-tserf.conf';

let site: Site;
const sh = (commands: string) => site.run('web-1', commands);
const until = (commands: string, expected: string | RegExp) =>
  eventually(async () => expect(await sh(commands)).toMatch(expected), {
    withinMs: 60_000,
    everyMs: 1_000,
  });

/** The app listens only on loopback, and refuses requests that are not for its site. */
function deploy(version: string): Promise<string> {
  return sh(`mkdir -p release
    echo '{ run: /usr/lib/tserf/node app.js, health: /up, healthy_for: 1s, health_timeout: 15s }' > release/tserf.yaml
    echo "require('http').createServer(({ headers }, page) => {
      const isForSite = headers.host === '${domain}' && headers['x-forwarded-proto'] === 'https';
      page.writeHead(isForSite ? 200 : 400).end('release ${version}');
    }).listen(process.env.PORT, '127.0.0.1')" > release/app.js
    tserf deploy shop ${version} ./release`);
}

beforeAll(async () => {
  await buildRelease();
  site = new Site();
  site.replacements.set('shop.example.com', domain);
  await site.add('web-1');
  const printed = blocksOf('docs/plugins/caddy.md').find(({ language }) => language === 'yaml');
  await sh(`${install}
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    tserf init -trust-domain test -bind ${site.address('web-1')}
    cat > /etc/tserf/apps.yaml <<'END'\n${printed?.text}\nEND
    systemctl restart tserf`);
});
afterAll(() => site.remove());

test('the first deploy is served over HTTPS once Caddy is installed', async () => {
  await until('tserf status || true', 'apt install caddy');
  await sh('apt-get install -y caddy');
  await until(`${visit} || true`, '503');

  await deploy('1');

  expect(await sh(visit)).toBe('release 1');
  await until('tserf status', /https:\/\/shop.localhost +shop +up on web-1/);
  expect(await sh('tserf deploy status shop')).not.toContain('pending');
  expect(await sh(`curl -sI http://${domain}/`)).toContain(`Location: https://${domain}/`);
});

test("an app can reach neither the admin endpoint nor the plugin's files", async () => {
  const admin = "curl -fsS -H 'Host;' --unix-socket /run/tserf-caddy/admin.sock http://x/config/";
  const asApp = (command: string) => sh(`runuser -u tserf-app-shop -- ${command}`);

  expect(await sh(admin)).toContain(domain);
  await expect(asApp(admin)).rejects.toThrow('exit code 7');
  await expect(asApp('curl localhost:2019')).rejects.toThrow('exit code 7');
  await expect(asApp('ls /var/lib/tserf-caddy')).rejects.toThrow('Permission denied');
});

test('another app that takes the port of a stopped one loses its visitors', async () => {
  const port = await sh('ls /var/lib/tserf-caddy/pool-shop/1 | cut -d: -f2');
  const unit = await sh('basename /etc/systemd/system/tserf-app-run-web*@shop.service');
  await sh(`useradd --system tserf-app-blog
    systemctl stop ${unit}
    systemd-run --unit=intruder --uid=tserf-app-blog /usr/lib/tserf/node \\
      -e "http.createServer((_, page) => page.end('stolen')).listen(${port})"`);
  try {
    await until(`curl -sS 127.0.0.1:${port}; ${visit} || true`, /^stolen.*503/);
    await until('tserf status || true', 'no node serves shop');
  } finally {
    await sh(`systemctl stop intruder; systemctl start ${unit}`);
  }

  await until(visit, 'release 1');
  await until('tserf status', 'up on web-1');
});

test('the site of a stopped app shows a page, and is no problem', async () => {
  await sh('tserf deploy stop shop');

  expect(await sh(`${visit} 2>&1 || true`)).toContain('503');
  await until('find /var/lib/tserf-caddy/pool-shop -type f | wc -l', /^0$/);
  await until('tserf status', new RegExp(`^https://${domain} +shop +stopped`, 'm'));

  await sh('tserf deploy start shop');

  expect(await sh(visit)).toBe('release 1');
  await until('tserf status', 'up on web-1');
});

test('the only server counts as serving during its maintenance, as visitors see it', async () => {
  await sh('tserf maintenance web-1 -allow-downtime');

  await until('tserf status', /web-1 is in maintenance.*1\/1 serving/s);
  expect(await sh(visit)).toBe('release 1');
  await sh('tserf maintenance end web-1');
});

test("Caddy's reason for refusing a site is shown", async () => {
  await sh(`sed -i.good 's/: shop }/: { service: shop, directives: nonsense } }/' /etc/tserf/apps.yaml
    tserf reload`);
  await until('tserf status || true', 'unrecognized directive: nonsense');
  await sh('mv /etc/tserf/apps.yaml.good /etc/tserf/apps.yaml; tserf reload');
  await until('tserf status', 'up on web-1');
});

test('a Caddyfile whose only site has no braces is named as the cause of a refusal', async () => {
  await sh(`mv /etc/caddy/Caddyfile /etc/caddy/Caddyfile.good
    printf ':8080\\nrespond hello\\n' > /etc/caddy/Caddyfile
    sed -i.good 's/: shop }/: { service: shop, directives: encode gzip } }/' /etc/tserf/apps.yaml
    tserf reload`);
  await until('tserf status || true', 'needs braces');
  await sh(`mv /etc/caddy/Caddyfile.good /etc/caddy/Caddyfile
    mv /etc/tserf/apps.yaml.good /etc/tserf/apps.yaml; tserf reload`);
  await until('tserf status', 'up on web-1');
});

test('a second port of an app can have its own site', async () => {
  await sh(`systemd-run --uid=tserf-app-shop /usr/lib/tserf/node \\
      -e "http.createServer((_, page) => page.end('admin')).listen(9000)"
    sed -i 's|: shop }|: shop, "http://admin.localhost": admin }, owners: { admin: shop }|' /etc/tserf/apps.yaml
    echo '  - { use: "@tserf/handlers/uptime", with: { checks: { admin: "tcp://127.0.0.1:9000" } } }' >> /etc/tserf/apps.yaml`);
  await until('curl -fsS 127.0.0.1:9000', 'admin');

  await sh('tserf reload; tserf tags -set ports=admin:9000');

  await until('curl -fsS http://admin.localhost/', /^admin$/);
  await until('tserf status', /admin.localhost +admin +up on web-1/);
});

test('an upgrade updates the drop-in, with which Caddy comes back after it has died', async () => {
  const pid = 'systemctl show --property=MainPID --value caddy';
  const before = await sh(pid);
  await sh(`sed -i '/^Restart/d' ${dropIn}; systemctl daemon-reload; dpkg-reconfigure tserf`);
  expect(await sh(pid)).toBe(before);

  await sh(`kill -KILL ${before}`);

  await until(visit, 'release 1');
});

test('the kernel would kill an app before the agent, and Caddy last', async () => {
  const show = (property: string, unit: string) =>
    sh(`systemctl show --property=${property} --value '${unit}'`);
  const scoreOf = async (unit: string) =>
    Number(await sh(`cat /proc/${await show('MainPID', unit)}/oom_score`));

  expect(await scoreOf('tserf-app-run-web*@shop.service')).toBeGreaterThan(await scoreOf('tserf'));
  // A container may not be allowed to lower a score.
  expect(Number(await show('OOMScoreAdjust', 'caddy'))).toBeLessThan(0);
});

test('the status says how to start a stopped Caddy', async () => {
  await sh('systemctl stop caddy');
  await until('tserf status || true', 'run: systemctl restart caddy');
  await sh('systemctl restart caddy');
});

test("the site and the user's Caddyfile survive a reload, a restart and a reboot, without the agent", async () => {
  const both = `curl -fsS localhost; ${visit}`;
  expect(await sh('dpkg --verify caddy')).not.toContain('Caddyfile');
  await sh(`systemctl disable --now tserf
    printf ':80 {\\nrespond "mine, "\\n}\\n' > /etc/caddy/Caddyfile`);

  for (const verb of ['reload', 'restart']) {
    await sh(`systemctl ${verb} caddy; sync`);
    await until(both, 'mine, release 1');
  }
  docker('kill', site.container('web-1'));
  await powerOn(site.container('web-1'));
  await until(both, 'mine, release 1');
});

test('the agent takes over a Caddy with its own admin option only if root has listed it', async () => {
  const request = 'net.connect("/run/tserf-control.sock").end("caddy add").pipe(process.stdout)';
  const ask = () => sh(`runuser -u tserf -- /usr/lib/tserf/node --eval '${request}'`);
  await sh(`systemctl start tserf-control.socket
    mv ${dropIn} drop-in; printf '{\\n\\tadmin off\\n}\\n' > /etc/caddy/closed`);
  try {
    expect(await ask()).toContain('caddy is not listed in /etc/tserf-control/units');

    await sh('echo caddy >> /etc/tserf-control/units');
    expect(await ask()).toBe('exit 0');
  } finally {
    await sh(`mv drop-in ${dropIn}; rm /etc/caddy/closed`);
  }
});

test('Caddy works as before once tserf is removed', async () => {
  await sh('apt-get remove -y tserf; systemctl reload caddy');

  expect(await sh(`curl -fsS http://${domain}/`)).toBe('mine,');
});
