// @module-tag nightly
// @module-tag needs/age
// @module-tag needs/debian-servers
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease, caddyCa } from '../harness/debian-servers.ts';
import {
  type Answer,
  guidePlatform,
  Site,
  type Step,
  siteName,
  stepsOf,
} from '../harness/debian-site.ts';
import { docker } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { confirmRecipients } from './notes-site.ts';

/*
 * Sets up a server as in the tutorial, and follows the guide to backups on the laptop. The machine
 * web-2 replaces web-1, and web-4 replaces web-3. Each test builds on the previous one.
 */

const tutorial = 'docs/guides/one-server.md';
const page = 'docs/guides/backup.md';
const patiently = { withinMs: 300_000, everyMs: 1_000 };
const upload = `https://${siteName}/uploads/first`;
const data = '/var/lib/tserf-apps/notes/shared/data';

const pushEntry = {
  use: '@tserf/handlers/config-push',
  with: { files: [{ path: '/srv/pushed/*' }] },
};

let site: Site;
let oldUid: string;

beforeAll(async () => {
  await buildRelease();
  const age = ['/usr/bin/age', '/usr/bin/age-keygen'];
  const volumes = [`${root}:/opt/clone`, ...age.map((path) => `${path}:${path}`)];
  site = new Site({ ...guidePlatform(), volumes }, 'web-1');
  const replacements = {
    [`${siteName}: notes`]: `${siteName}: { service: notes, directives: tls internal }`,
    // The tutorial's variant for a server without a private network.
    [` -s ${site.address('web-1')} ${site.address('web-1').replace(/\d+$/, '0/24')}`]: ' -s',
    '203.0.113.11': site.address('web-1'),
    '203.0.113.21': site.address('web-2'),
    '203.0.113.13': site.address('web-3'),
    '203.0.113.23': site.address('web-4'),
    '$(date +%F)': '2030-05-17',
  };
  for (const [from, to] of Object.entries(replacements)) site.replacements.set(from, to);
  await site.add('laptop');
  await site.run(
    'laptop',
    `apt-get install -qy libatomic1
    dpkg-deb --fsys-tarfile /dist/tserf-${process.arch}.deb |
      tar -xC /usr/local/bin --strip-components=4 ./usr/lib/tserf/node
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    echo 'StrictHostKeyChecking accept-new' > ~/.ssh/config
    cd /opt/clone
    ${step(tutorial, 'Get the app').commands}
    echo "PATH=$PATH; cd $PWD" > ~/terminal`,
  );
});

afterAll(() => site.remove());

test('a server is backed up while it serves, and the backup reveals nothing', async () => {
  await site.addSshServer('web-1');
  for (const { language, text } of blocksOf(tutorial)) {
    const path = /^# (.*)/.exec(text)?.[1];
    if (language === 'yaml') await run(`install -Dm644 /dev/stdin ${path} <<'END'\n${text}END`);
  }
  await run(`echo '${JSON.stringify({ handlers: [pushEntry] })}' > server/push.yaml`);
  await follow(step(tutorial, 'Set up the server'));
  const url = await follow(step(tutorial, 'The database'));
  await follow(step(tutorial, 'The database', 1), [confirmRecipients, [/DATABASE_URL.*: /, url]]);
  const ca = await site.run('web-1', `install -d -o tserf /srv/pushed; cat ${caddyCa}`);
  await run(`echo '${ca}' >> /etc/ssl/certs/ca-certificates.crt`);
  await follow(step(tutorial, 'Go live'));
  await run(`curl -fsS -T /etc/hostname ${upload}
    curl -fsS -d body=remember https://${siteName}/notes
    tserf push /etc/hostname -path=/srv/pushed/plain
    tserf push /etc/hostname -path=/srv/pushed/secret -secret -new-recipients=accept`);
  oldUid = await site.run('web-1', 'id -u tserf-app-notes');
  // An open connection keeps the newest row in the write-ahead log.
  await site.run(
    'web-1',
    `apt-get install -qy sqlite3
    install -d -o tserf-app-notes ${data}; cd ${data}
    systemd-run --uid=tserf-app-notes --same-dir sqlite3 app.db 'pragma journal_mode=wal' \\
      'create table rows as select 42' '.shell touch open; sleep infinity'`,
  );
  await eventually(() => site.run('web-1', `test -e ${data}/open`), patiently);

  await follow(step(page, 'SQLite'));
  for (const each of stepsOf(page, 'Back up')) await follow(each);

  expect(await run('head -qn 1 *.age')).toBe('age-encryption.org/v1\nage-encryption.org/v1');
});

test('a machine with another name, address and user IDs replaces the only server', async () => {
  const lost = (index: number) => step(page, 'The only server is lost', index);
  docker('kill', site.container('web-1'));
  await site.addSshServer('web-2');
  await site.run('web-2', `useradd --system --uid ${oldUid} stranger`);
  await run(`sed 's/^${site.address('web-1')}/${site.address('web-2')}/' /etc/hosts > /tmp/hosts
    cat /tmp/hosts > /etc/hosts`);

  expect(await follow(lost(0))).not.toContain('cannot remember');
  await site.run('web-2', 'install -d -o tserf /srv/pushed');
  await follow(lost(1));
  await follow(step(page, 'SQLite', 1));
  await follow(lost(2));

  // The laptop trusts only the old server's certificate authority.
  const output = await eventually(() => follow(lost(3)), patiently);
  expect(output).toContain('Hello from notes 1.0 on web-2');
  expect(await run(`curl -fsS ${upload} https://${siteName}/notes`)).toBe('laptop\nremember');
  expect(await site.run('web-2', 'cd /srv/pushed; cat plain secret; stat -c %a secret')).toBe(
    'laptop\nlaptop\n600',
  );
  expect(await site.run('web-2', 'find /var/lib /etc -user stranger')).toBe('');
  const rows = `import sqlite3; print(*sqlite3.connect('${data}/app.db').execute('select * from rows'))`;
  expect(await site.run('web-2', `runuser -u tserf-app-notes -- python3 -c "${rows}"`)).toBe(
    '(42,)',
  );
  expect(await run('tserf history')).toMatch(/set notes DATABASE_URL/);
});

test('the restored server takes uploads, secrets, deploys and rollbacks', async () => {
  await run(`curl -fsS -T /etc/hostname ${upload}
    echo swordfish | tserf secret set notes TOKEN
    tserf deploy notes 1.1 ./notes
    tserf deploy rollback notes 1.0
    tserf deploy status
    tserf push status`);
});

test('a new key replaces the lost one', async () => {
  await run("rm ~/.ssh/id_ed25519*; ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519");
  const key = await run('cat ~/.ssh/id_ed25519.pub');
  await site.run('web-2', `echo '${key}' > .ssh/authorized_keys`);
  await expect(run('tserf deploy restart notes')).rejects.toThrow();

  await follow(step(page, 'Your key is lost'));

  await run('tserf deploy restart notes');
});

test('an old backup of one node joins a live cluster, and catches up', async () => {
  // Only the first server can reach the database.
  const definition = {
    run: 'echo "$DEPLOY_VERSION $TOKEN" >> uploads/starts; exec python3 -m http.server $PORT',
    shared: ['uploads'],
    healthy_for: '1ms',
  };
  await run(`mkdir plain; echo '${JSON.stringify(definition)}' > plain/tserf.yaml
    tserf deploy notes 2.0 ./plain`);
  await site.addSshServer('web-3');
  await site.run('web-3', 'install -d -m 777 /srv/pushed');
  await run(`tserf setup ssh://root@203.0.113.13 -config=server -install=python3-venv
    tserf secret grant notes -new-recipients=accept`);
  await eventually(() => run('tserf deploy status notes'), patiently);
  const backUp = step(page, 'Back up', 1)
    .commands.replace(/.*pg_dumpall.*/, '')
    .replace('203.0.113.11', '203.0.113.13')
    .replace('web-1', 'web-3')
    .replace(' var/lib/caddy', '');
  await run(`${backUp}
    tserf deploy notes 2.1 ./plain
    echo marlin | tserf secret set notes TOKEN
    tserf keys rotate`);
  docker('kill', site.container('web-3'));
  await site.addSshServer('web-4');
  await site.run('web-4', 'install -d -m 777 /srv/pushed');
  await eventually(() => run('tserf members -status=failed | grep web-3'), patiently);

  const output = await follow(step(page, 'One of several servers is lost'));

  expect(output).not.toContain('cannot remember');
  const starts = (machine: 'web-2' | 'web-4') =>
    site.run(machine, 'cat /var/lib/tserf-apps/notes/shared/uploads/starts');
  await eventually(async () => expect(await starts('web-4')).toContain('marlin'), patiently);
  await eventually(() => run('tserf deploy status notes'), patiently);
  expect(await starts('web-4')).toBe('2.0 swordfish\n2.1 marlin');
  expect(await starts('web-2')).toBe('2.0 swordfish\n2.1 swordfish\n2.1 marlin');
});

const step = (from: string, heading: string, index = 0) => stepsOf(from, heading)[index] as Step;

/** Follows a step on the laptop, with the directory and the PATH that the tutorial has set. */
function follow({ commands, shown }: Step, answers?: readonly Answer[]): Promise<string> {
  return site.follow('laptop', { commands: `. ~/terminal\n${commands}`, shown }, answers);
}

const run = (commands: string) => follow({ commands, shown: [] });
