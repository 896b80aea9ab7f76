// @module-tag nightly
// @module-tag needs/debian-servers
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  buildRelease,
  ofThisRun,
  removeServers,
  startServer,
  untilBooted,
} from '../harness/debian-servers.ts';
import { docker, inside } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf } from '../harness/pages.ts';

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

beforeAll(async () => {
  docker('network', 'create', ofThisRun, '--subnet=10.0.0.0/24', network);
  await buildRelease();
});
afterAll(() => {
  removeServers();
  docker('network', 'rm', network);
});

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

  await isTold('[production] shop: 2 of 3 serving; down on web-2');
  expect(inside(balancer, 'tserf members')).toContain('down=shop');
  inside(machine('web-2'), 'systemctl start nginx');
  await isTold('[production] shop: 3 of 3 serving; up again on web-2');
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
