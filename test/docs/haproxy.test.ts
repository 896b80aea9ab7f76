// @module-tag nightly
// @module-tag needs/debian-servers
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { buildRelease, powerOn } from '../harness/debian-servers.ts';
import { type Machine, Site, type Step, siteName, stepsOf } from '../harness/debian-site.ts';
import { docker } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { Visitors } from '../harness/visitors.ts';
import {
  followAppSetup,
  followFirstDeploy,
  followSection,
  guideSteps,
  webServers,
} from './notes-site.ts';

/*
 * Follows docs/guides/haproxy-and-nginx.md, and then breaks and changes its cluster. Each test builds
 * on the previous one. tutorial.test.ts covers the changes that don't depend on the balancer.
 */

const agents: readonly Machine[] = ['balancer', ...webServers];
const tutorialStep = (heading: string) => stepsOf('docs/guides/one-server.md', heading)[0] as Step;
const patiently = { withinMs: 300_000, everyMs: 1_000 };

/** The shutdown grace period, which must be long enough for a reboot on a busy machine. */
const shutdownGraceMs = 60_000;

/**
 * How long to watch for a duplicate message. This is long enough for a second sender to take over.
 */
const duplicateMs = 35_000;

/** How long to wait for an alert about a problem that all agents can see. */
const alertMs = 20_000;

const messages: string[] = [];
const webhook = createServer(async (request, response) => {
  messages.push(((await json(request)) as { text: string }).text);
  response.end();
});

let site: Site;
let ca: string;
let visitors: Visitors;

beforeAll(async () => {
  await buildRelease();
  site = new Site();
  await followFirstDeploy(site);
  ca = await followAppSetup(site);
}, 1_800_000);

afterAll(() => {
  webhook.close();
  site.remove();
});

describe('with four agents that send alerts to one webhook', () => {
  beforeAll(async () => {
    const gateway = site.address('balancer').replace(/\d+$/, '1');
    await once(webhook.listen(0, gateway), 'listening');
    const url = `http://${gateway}:${(webhook.address() as AddressInfo).port}/`;
    const options = [`webhook: { url: "${url}" }`, 'failed_for: 30s', 'repeat_window: 10s'];
    site.replacements.set('ntfy: { topic: TOPIC }', options.join('\n      '));
    for (const machine of agents) {
      await site.run(
        machine,
        `echo 'shutdown_grace: ${shutdownGraceMs}ms' > /etc/tserf/grace.yaml`,
      );
      for (const step of stepsOf('docs/guides/haproxy-and-nginx.md', 'All machines: alerts'))
        await site.follow(machine, step);
    }
    await untilHealthy();
  });

  // Check for unexpected messages. Any that arrive after this check will fail the next test.
  afterEach(async () => {
    await untilHealthy();
    expect(messages.splice(0)).toEqual([]);
  });

  test('stopping the database causes one alert and one recovery', async () => {
    await site.run('db', 'systemctl stop postgresql');
    expect(await onlyMessage()).toMatch(/^notes is down: 0 of 3 serving \(.*500.*\)$/);

    await site.run('db', 'systemctl start postgresql');
    expect(await nextMessage()).toBe('notes is up again: 3 of 3 serving');
  });

  test('powering off a web server causes one alert and one recovery', async () => {
    await powerOff('web-2');
    expect(await onlyMessage()).toMatch(/^web-2 shut down 1 minute ago; notes: 2 of 3 serving.*$/);

    await powerOn(site.container('web-2'));
    expect(await nextMessage()).toMatch(/^web-2 is back; notes: 3 of 3 serving.*$/);
  });

  test('killing the balancer, which is the current sender, causes one alert and one recovery', async () => {
    docker('kill', site.container('balancer'));
    expect(await onlyMessage()).toMatch(
      /^notes is in an unknown state.*\nbalancer failed \d+ \w+ ago$/,
    );

    await powerOn(site.container('balancer'));
    expect(await nextMessage()).toMatch(/^balancer is back$/m);
  });

  test.each(['web-1', 'balancer'] as const)(
    'a quick reboot of %s causes no alert',
    async (machine) => {
      await site.run(
        machine,
        'systemd-run --on-active=1 --timer-property=AccuracySec=1s systemctl reboot',
      );
      await powerOn(site.container(machine));
      await untilHealthy();
      await sleep(alertMs);
    },
  );

  test('work during maintenance causes no alert', async () => {
    await site.run('balancer', 'tserf maintenance web-3 -for 1h -reason "kernel upgrade"');
    await site.run('web-3', 'systemctl stop nginx tserf-app-run-web@notes');
    await eventually(
      async () =>
        expect(await site.run('balancer', 'tserf members -name web-3')).toContain('down='),
      patiently,
    );
    await sleep(alertMs);
    await powerOff('web-3');
    await sleep(shutdownGraceMs + alertMs);

    await powerOn(site.container('web-3'));
    await eventually(() => site.run('web-3', 'curl -fsS 127.0.0.1:8000/health'), patiently);
    await eventually(
      async () =>
        expect(await site.run('balancer', 'tserf members -name web-3')).toMatch(
          /^(?!.*down=).*alive/,
        ),
      patiently,
    );
    await site.run('balancer', 'tserf maintenance end web-3');
    await sleep(alertMs);
  });
});

describe('while visitors use the app', () => {
  beforeAll(async () => {
    await site.run('balancer', 'curl -fsS -T /etc/hostname 10.0.0.11:8000/uploads/first');
    visitors = new Visitors(site.address('balancer'), ca);
  });

  afterEach(async () => {
    await visitors.settle();
    expect(visitors.failures.splice(0)).toEqual([]);
  });

  afterAll(() => visitors?.stop());

  test('all web servers serve the first release over HTTPS', async () => {
    await untilServing('1.0');
  });

  test('removing the shop leaves the app alone', async () => {
    await followSection(site, 'Remove the shop');

    await untilServing('1.0');
  });

  test('CI deploys a release with a migration, which runs on one server', async () => {
    await setUpCi();

    const output = await site.run('ci', asCi(tutorialStep('Deploy a change').commands));

    expect(output).toContain('notes 1.1 succeeded on 3 nodes');
    expect(output.match(/Migrated on web-\d/g)).toHaveLength(1);
    expect(await sql('select version_num from alembic_version')).toBe('2');
    await untilServing('1.1');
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

  test('the logs contain the requests from all servers', async () => {
    const output = await site.run('balancer', 'tserf logs notes');

    for (const server of webServers) expect(output).toMatch(new RegExp(`${server}.*GET /`));
  });

  test('a reload of the balancer loses no request', async () => {
    for (let round = 0; round < 3; round++) {
      await followSection(site, 'Reload the balancer');
      await untilServing('1.1');
    }
  });

  test('a reboot of web-1 loses no request', async () => {
    await reboot('web-1');

    await untilServing('1.1');
  });

  test.each(['balancer', 'db'] as const)(
    'the site works as soon as %s has booted',
    async (machine) => {
      await visitors.excuse(() => reboot(machine));

      await untilServing('1.1');
    },
  );

  test('every confirmed note and the upload still exist', async () => {
    await eventually(() => expect(visitors.saved).toBeGreaterThan(1_000), patiently);
    await visitors.stop();

    // A note can be saved just before a reboot cuts off its confirmation.
    expect(Number(await sql('select count(*) from notes'))).toBeGreaterThanOrEqual(visitors.saved);
    expect(await site.run('balancer', 'curl -fsS 10.0.0.11:8000/uploads/first')).toBe('balancer');
  });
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
    `apt-get install -qy libatomic1
    dpkg-deb --fsys-tarfile /dist/tserf-*.deb | tar -xC / ./usr/bin ./usr/lib/tserf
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

/** Waits until the cluster is in sync, and visitors get this version from each web server. */
async function untilServing(version: string): Promise<void> {
  await eventually(() => site.run('balancer', 'tserf deploy status notes'), patiently);
  const expected = webServers.map((server) => `Hello from notes ${version} on ${server}`);
  await visitors.settle();
  const start = visitors.pages.length;
  await eventually(
    () => expect([...new Set(visitors.pages.slice(start))].sort()).toEqual(expected),
    { ...patiently, withinMs: 60_000 },
  );
}

function sql(query: string): Promise<string> {
  return site.run('db', `cd /; runuser -u postgres -- psql notes -Atc "${query}"`);
}

async function powerOff(machine: Machine): Promise<void> {
  // Delay the shutdown, so that it doesn't kill this command before the command has exited.
  await site.run(
    machine,
    'systemd-run --on-active=1 --timer-property=AccuracySec=1s systemctl poweroff',
  );
}

/** Returns the next message, without the name of the cluster that precedes it. */
async function nextMessage(): Promise<string | undefined> {
  await eventually(() => expect(messages).not.toEqual([]), patiently);
  const message = messages.shift();
  const prefix = '[production] ';
  expect(message?.slice(0, prefix.length)).toBe(prefix);
  return message?.slice(prefix.length);
}

/** Returns the next message, and asserts that no other follows. */
async function onlyMessage(): Promise<string | undefined> {
  const message = await nextMessage();
  await sleep(duplicateMs);
  expect(messages, `after ${message}`).toEqual([]);
  return message;
}

/** Waits until all agents are running and no service is down or drained. */
async function untilHealthy(): Promise<void> {
  await eventually(async () => {
    const members = await site.run('balancer', 'tserf members');
    expect(members.match(/ alive/g)).toHaveLength(agents.length);
    expect(members).not.toMatch(/down=|drain=|maintenance/);
  }, patiently);
}
