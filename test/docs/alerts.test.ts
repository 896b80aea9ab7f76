// @module-tag nightly
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { buildRelease, powerOn } from '../harness/debian-servers.ts';
import { docker } from '../harness/docker.ts';
import { eventually } from '../harness/eventually.ts';
import { followAppSetup, followFirstDeploy, webServers } from './notes-site.ts';
import { type Machine, Site, stepsOf } from '../harness/debian-site.ts';

/*
 * Breaks the cluster of docs/guides/haproxy-and-nginx.md in several ways, and counts the messages that its
 * four agents send to one webhook.
 */

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const agents: readonly Machine[] = ['balancer', ...webServers];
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

beforeAll(async () => {
  await buildRelease(`${process.arch}.deb`);
  site = new Site();
  await followFirstDeploy(site);
  await followAppSetup(site);

  const gateway = site.address('balancer').replace(/\d+$/, '1');
  await once(webhook.listen(0, gateway), 'listening');
  const url = `http://${gateway}:${(webhook.address() as AddressInfo).port}/`;
  const options = [`webhook: { url: "${url}" }`, 'failed_for: 30s', 'repeat_window: 10s'];
  site.replacements.set('ntfy: { topic: TOPIC }', options.join('\n      '));
  for (const machine of agents) {
    await site.run(machine, `echo 'shutdown_grace: ${shutdownGraceMs}ms' > /etc/tserf/grace.yaml`);
    for (const step of stepsOf('docs/guides/haproxy-and-nginx.md', 'All machines: alerts'))
      await site.follow(machine, step);
  }
  await untilHealthy();
}, 1_800_000);

// Check for unexpected messages. Any that arrive after this check will fail the next test.
afterEach(async () => {
  await untilHealthy();
  expect(messages.splice(0)).toEqual([]);
});

afterAll(() => {
  webhook.close();
  site.remove();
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
    async () => expect(await site.run('balancer', 'tserf members -name web-3')).toContain('down='),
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

async function powerOff(machine: Machine): Promise<void> {
  // Delay the shutdown, so that it doesn't kill this command before the command has exited.
  await site.run(
    machine,
    'systemd-run --on-active=1 --timer-property=AccuracySec=1s systemctl poweroff',
  );
}

async function nextMessage(): Promise<string | undefined> {
  await eventually(() => expect(messages).not.toEqual([]), patiently);
  return messages.shift();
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
