// @module-tag nightly
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { buildRelease, powerOn } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import {
  confirmRecipients,
  enterDatabaseUrl,
  followAppSetup,
  followFirstDeploy,
  followSection,
  guideSteps,
  keepInvitation,
  passwordSteps,
  webServers,
} from './notes-site.ts';
import { type Machine, Site, type Step, siteName, stepsOf } from '../harness/debian-site.ts';
import { Visitors } from '../harness/visitors.ts';

/*
 * Follows docs/guides/haproxy-and-nginx.md, and then the tutorial's changes, while visitors use
 * the app. Each test builds on the previous one.
 */

vi.setConfig({ testTimeout: 900_000 });

const allWebServers: readonly Machine[] = [...webServers, 'web-4'];
const tutorialStep = (heading: string) => stepsOf('docs/guides/one-server.md', heading)[0] as Step;
const patiently = { withinMs: 300_000, everyMs: 1_000 };

let site: Site;
let visitors: Visitors;

beforeAll(async () => {
  await buildRelease(`${process.arch}.deb`);
  site = new Site();
  await followFirstDeploy(site);
  const ca = await followAppSetup(site);
  await site.run('balancer', 'curl -fsS -T /etc/hostname 10.0.0.11:8000/uploads/first');
  visitors = new Visitors(site.address('balancer'), ca);
}, 1_800_000);

afterEach(async () => {
  await visitors.settle();
  expect(visitors.failures.splice(0)).toEqual([]);
});

afterAll(async () => {
  await visitors?.stop();
  site.remove();
});

test('all web servers serve the first release over HTTPS', async () => {
  await untilServing('1.0', webServers);
});

test('removing the shop leaves the app alone', async () => {
  await followSection(site, 'Remove the shop');

  await untilServing('1.0', webServers);
});

test('CI deploys a release with a migration, which runs on one server', async () => {
  await setUpCi();

  const output = await site.run('ci', asCi(tutorialStep('Deploy a change').commands));

  expect(output).toContain('notes 1.1 succeeded on 3 nodes');
  expect(output.match(/Migrated on web-\d/g)).toHaveLength(1);
  expect(await sql('select version_num from alembic_version')).toBe('2');
  await untilServing('1.1', webServers);
});

test('the CI key can do nothing else', async () => {
  const attempt = (command: string) => site.run('ci', asCi(command));

  await expect(attempt('tserf deploy shop 2.0 ./notes')).rejects.toThrow('deploy.shop@tserf');
  await expect(attempt('echo x | tserf secret set notes X')).rejects.toThrow(/permission|role/);
  await expect(
    attempt("tserf operators add -role '*' ci@example.com .ssh/id_ed25519.pub"),
  ).rejects.toThrow(/permission|role/);
  expect(await attempt(`ssh ci@${siteName} id </dev/null || true`)).not.toContain('uid=');
});

test('a broken release reaches no visitor', async () => {
  const step = tutorialStep('A broken release');

  const failure = await site.run('ci', asCi(step.commands)).then(() => 'succeeded', String);

  expect(failure).toContain('exit code 1');
  for (const line of step.shown) expect(failure).toContain(line);
  await untilServing('1.1', webServers);
  expect(visitors.pages.filter((page) => page.includes('1.2'))).toEqual([]);
});

test('a rollback keeps the schema and the uploads', async () => {
  expect(await site.run('balancer', tutorialStep('A rollback').commands)).toContain(
    'Hello from notes 1.0',
  );

  await untilServing('1.0', webServers);
  expect(await sql('select version_num from alembic_version')).toBe('2');
  expect(await site.run('balancer', 'curl -fsS 10.0.0.11:8000/uploads/first')).toBe('balancer');
});

test('a new password restarts each server once', async () => {
  const before = await countStarts();
  const [create, set, drop] = passwordSteps();

  await site.follow('db', create);
  await site.follow('balancer', set, [enterDatabaseUrl(2)]);
  await site.follow('db', drop);

  expect(await countStarts()).toEqual(before.map((count) => count + 1));
  const logins = "select distinct usename from pg_stat_activity where usename <> 'postgres'";
  expect(await sql(logins)).toBe('notes_2');
});

test('a new server gets the release from before the migration, and no other server restarts', async () => {
  const before = await countStarts();
  const [, accept] = guideSteps('An app behind HAProxy') as [Step, Step];
  await site.add('web-4');
  keepInvitation(site, await site.run('balancer', 'tserf init'));

  await site.run(
    'web-4',
    `apt-get install -y ./tserf-x64.deb
    echo INVITATION | tserf init -join
    echo 'tags: { role: web }' > /etc/tserf/web.yaml
    systemctl restart tserf`,
  );
  await site.follow('web-4', accept);
  await eventually(async () => {
    const status = await site.run('balancer', 'tserf deploy status notes || true');
    expect(status).toMatch(/web-4.*tserf secret grant notes/);
  }, patiently);
  await site.run('balancer', 'tserf secret grant notes', [confirmRecipients]);

  await untilServing('1.0', allWebServers);
  expect(await countStarts()).toEqual(before);
});

test('the logs contain the requests from all servers', async () => {
  const output = await site.run('balancer', 'tserf logs notes');

  for (const server of allWebServers) expect(output).toMatch(new RegExp(`${server}.*GET /`));
});

test('a reload of the balancer loses no request', async () => {
  for (let round = 0; round < 3; round++) {
    await followSection(site, 'Reload the balancer');
    await untilServing('1.0', allWebServers);
  }
});

test.each(allWebServers)('a reboot of %s loses no request', async (server) => {
  await reboot(server);

  await untilServing('1.0', allWebServers);
});

test.each(['balancer', 'db'] as const)(
  'the site works as soon as %s has booted',
  async (machine) => {
    await visitors.excuse(() => reboot(machine));

    await untilServing('1.0', allWebServers);
  },
);

test('every confirmed note and the upload still exist', async () => {
  await visitors.stop();

  expect(visitors.saved).toBeGreaterThan(1_000);
  // A note can be saved just before a reboot cuts off its confirmation.
  expect(Number(await sql('select count(*) from notes'))).toBeGreaterThanOrEqual(visitors.saved);
  expect(await site.run('balancer', 'curl -fsS 10.0.0.11:8000/uploads/first')).toBe('balancer');
});

/** Gives CI a key and a token, as docs/guides/laptop-and-ci.md describes. */
async function setUpCi(): Promise<void> {
  await site.run('balancer', 'apt-get install -y openssh-server');
  const output = await site.run(
    'balancer',
    `ssh-keygen -q -t ed25519 -N '' -f ci
    tserf operators add -role=deploy.notes ci@example.com ci.pub
    useradd --create-home ci
    install -d ~ci/.ssh
    echo "restrict,command=\\"tserf relay\\" $(cat ci.pub)" > ~ci/.ssh/authorized_keys
    tserf token new -permissions=read,plugin:deploy ci`,
  );
  const entry = output.slice(output.indexOf('tokens:'));
  await site.run('balancer', `echo '${entry}' > /etc/tserf/ci.yaml; systemctl reload tserf`);

  await site.add('ci');
  await site.run(
    'ci',
    `dpkg-deb --fsys-tarfile /dist/tserf-*.deb | tar -xC / ./usr/bin ./usr/lib/tserf
    cp -r /opt/examples/notes .
    mkdir -p .ssh
    ssh-keyscan ${siteName} > .ssh/known_hosts
    (umask 077; echo '${await site.run('balancer', 'cat ci')}' > .ssh/id_ed25519)
    ssh-keygen -yf .ssh/id_ed25519 > .ssh/id_ed25519.pub
    echo export ${/TSERF_RPC_AUTH=\S+/.exec(output)?.[0]} > secrets`,
  );
}

/** Wraps commands so that they run with the CI job's environment variables. */
function asCi(commands: string): string {
  return `. ./secrets; export TSERF_RPC_ADDR=ssh://ci@${siteName} TSERF_TRUST_DOMAIN=production\n${commands}`;
}

async function reboot(machine: Machine): Promise<void> {
  const [step] = guideSteps('Reboot') as [Step];
  // Use systemd-run, so that the shutdown doesn't kill this command before the command has exited.
  await site.run(machine, `systemd-run ${step.commands.replace(/^#.*\n/, '')}`);
  await powerOn(site.container(machine));
}

/** Waits until the cluster is in sync, and visitors get this version from each of the servers. */
async function untilServing(version: string, servers: readonly Machine[]): Promise<void> {
  await eventually(() => site.run('balancer', 'tserf deploy status notes'), patiently);
  const expected = servers.map((server) => `Hello from notes ${version} on ${server}`);
  await visitors.settle();
  const start = visitors.pages.length;
  await eventually(
    () => expect([...new Set(visitors.pages.slice(start))].sort()).toEqual(expected),
    { ...patiently, withinMs: 60_000 },
  );
}

/** Counts the gunicorn starts on each of the first three servers. */
function countStarts(): Promise<number[]> {
  const count = "journalctl -u tserf-app-run-web@notes | grep -c 'Starting gunicorn'";
  return Promise.all(webServers.map(async (server) => Number(await site.run(server, count))));
}

function sql(query: string): Promise<string> {
  return site.run('db', `cd /; runuser -u postgres -- psql notes -Atc "${query}"`);
}
