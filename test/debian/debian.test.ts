import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { docker, inside, membersOf } from '../harness/docker.ts';
import { debianImage, makeDebianImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf } from '../harness/pages.ts';
import { run } from '../harness/processes.ts';

/** Installs the package on servers with Debian: containers with systemd as their first process. */

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const one = `debian-one-${process.pid}`;
const other = `debian-other-${process.pid}`;
const install = 'export TSERF_URL=file:///dist; curl -fsS $TSERF_URL/install.sh | sh';

beforeAll(async () => {
  const made = await run(process.execPath, ['tools/package.mjs', `${process.arch}.deb`]);
  expect(made.code, made.stdout + made.stderr).toBe(0);
  makeDebianImage();
  // One that an interrupted run has left would have the same addresses.
  docker('network', 'prune', '--force', '--filter=label=tserf-test');
  docker('network', 'create', '--label=tserf-test', '--subnet=10.0.0.0/24', network);
  for (const name of [one, other]) startServer(name, `--hostname=${name}`);
}, 900_000);
afterAll(() => {
  if (servers.length === 0) return;
  docker('rm', '--force', '--volumes', ...servers);
  docker('network', 'rm', network);
});

const servers: string[] = [];

function startServer(name: string, ...options: readonly string[]): void {
  servers.push(name);
  // systemd needs a control group of its own, which Docker makes only on some machines.
  const init = `cd /sys/fs; umount -R cgroup; mount -t cgroup2 none cgroup
    mkdir cgroup/$HOSTNAME; echo $$ >cgroup/$HOSTNAME/cgroup.procs; exec /sbin/init`;
  docker(
    'run',
    '--detach',
    `--name=${name}`,
    ...options,
    '--env=container=docker',
    '--cgroupns=private',
    '--cap-add=SYS_ADMIN',
    '--security-opt=apparmor=unconfined',
    '--security-opt=seccomp=unconfined',
    '--tmpfs=/run',
    `--volume=${join(root, 'dist')}:/dist:ro`,
    debianImage,
    'sh',
    '-c',
    init,
  );
}

test('a new server runs an agent that no other machine reaches', async () => {
  await eventually(() => inside(one, 'systemctl is-system-running'), { withinMs: 30_000 });

  inside(one, install);

  await eventually(() => expect(membersOf(one)).toEqual([`${one} alive`]), { withinMs: 30_000 });
  expect(inside(one, 'tserf members')).toContain('127.0.0.1:7946');
  expect(inside(one, 'systemctl is-enabled tserf')).toBe('enabled');
});

test('before tserf init, another user of the machine cannot join the agent', () => {
  const agent = 'tserf agent -node=intruder -bind=127.0.0.1:7947 -rpc-addr=127.0.0.1:7374';
  const join = `runuser -u nobody -- timeout 20 ${agent} -join=127.0.0.1:7946 2>&1 || true`;

  expect(inside(one, join)).toContain('Failed to join');
  expect(membersOf(one)).toEqual([`${one} alive`]);
});

test('the group tserf controls the agent, and other users only read', () => {
  const asNobody = (group: string, command: string) =>
    inside(one, `runuser -u nobody -g ${group} -- tserf ${command} 2>&1 || true`);

  expect(inside(one, "stat -c '%a %G' /run/tserf/rpc.sock")).toBe('660 tserf');
  expect(asNobody('tserf', 'event hello')).toContain('dispatched');
  expect(asNobody('nogroup', 'members')).toContain('alive');
  expect(asNobody('nogroup', 'event hello')).toContain("lacks the permission 'event:hello'");
});

test('the folder of the socket stays while the agent is stopped', async () => {
  inside(one, 'systemctl stop tserf');

  expect(inside(one, 'stat -c %U /run/tserf')).toBe('tserf');

  inside(one, 'systemctl start tserf');
  await eventually(() => expect(membersOf(one)).toEqual([`${one} alive`]), { withinMs: 30_000 });
});

test('members notice nothing of an upgrade, which keeps the configuration', async () => {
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

  inside(other, install);

  // The new process takes its name a moment after its start.
  await eventually(() => expect(process()).not.toBe(processBefore), { withinMs: 30_000 });
  await eventually(() => expect(membersOf(other)).toEqual(both), { withinMs: 30_000 });
  expect(events()).toBe(eventsBefore);
});

test('purge leaves the cluster and deletes all files', async () => {
  inside(other, 'apt-get purge --yes tserf');

  const left = [`${one} alive`, `${other} left`];
  await eventually(() => expect(membersOf(one)).toEqual(left), { withinMs: 10_000 });
  // The compile cache of a user's commands belongs to the user.
  expect(inside(other, 'find / -xdev -name "*tserf*" -not -path "/root/*"')).toBe('');
});

/** The machines of docs/first-deploy.md. */
const addresses = { balancer: 5, 'web-1': 11, 'web-2': 12, 'web-3': 13 };
const network = `first-deploy-${process.pid}`;
const machine = (name: keyof typeof addresses) => `${name}-${process.pid}`;
const webServers = [machine('web-1'), machine('web-2'), machine('web-3')];
const balancer = machine('balancer');

/** On which machines the commands of a section run. */
const places: Readonly<Record<string, readonly string[]>> = {
  'All machines: install tserf': [balancer, ...webServers],
  'Web servers': webServers,
  'A web server dies': [machine('web-2')],
};

/** What stands for the internet and for the secrets of the reader. */
const own: Record<string, string> = {
  'https://github.com/tserf/tserf/releases/latest/download': 'file:///dist',
  '| sh\n': '| TSERF_URL=file:///dist sh\n',
  'apt-get update && ': '',
  'topic: TOPIC': 'topic: shop, server: "http://127.0.0.1:9999"',
};

test('the page leads from empty servers to a deploy, a broken release and a dead server', async () => {
  for (const [name, address] of Object.entries(addresses))
    startServer(
      machine(name as keyof typeof addresses),
      `--hostname=${name}`,
      `--network=${network}`,
      `--ip=10.0.0.${address}`,
    );
  for (const name of [balancer, ...webServers])
    await eventually(() => inside(name, 'systemctl is-system-running'), { withinMs: 60_000 });

  // The image has all programs, because the machines have no internet.
  inside(balancer, 'systemctl stop nginx');

  let printed = '';
  for (const { heading, language, line, text } of blocksOf('docs/first-deploy.md')) {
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
        throw new Error(`docs/first-deploy.md:${line} on ${name}: ${error}`, { cause: error });
      }
    if (heading === 'Create the cluster') own['INVITATION'] = /echo (\S+)/.exec(printed)?.[1] ?? '';
    if (heading.startsWith('All machines')) docker('exec', '--detach', balancer, 'sh', '-c', ntfy);
  }

  await isTold('shop on web-2: down');
  expect(inside(balancer, 'tserf members')).toContain('down=shop');
  inside(machine('web-2'), 'systemctl start nginx');
  await isTold('shop on web-2: up');
  expect(inside(machine('web-3'), 'tserf history -verify /var/lib/tserf/*/audit.jsonl')).toMatch(
    /audit\.jsonl +[1-9]/,
  );
  expect(inside(balancer, 'cd /etc/tserf; stat -Lc "%U:%G %a" agent.yaml operators')).toBe(
    'root:tserf 640\ntserf:tserf 640',
  );
}, 600_000);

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
  const saved = '/var/lib/tserf/web-1/config-push/secret.key.signed';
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

const words = (text: string) => text.replace(/\s+/g, ' ');

/** Keeps the messages for the phone. */
const ntfy = `/usr/lib/tserf/node -e '
  http.createServer((request, response) => {
    request.on("data", (part) => fs.appendFileSync("/messages", part)).on("end", () => response.end());
  }).listen(9999, "127.0.0.1")'`;

const isTold = (text: string) =>
  eventually(() => expect(inside(balancer, 'cat /messages')).toContain(text), {
    withinMs: 60_000,
  });
