// @module-tag nightly
// @module-tag needs/debian-servers
// @module-tag needs/history
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease, removeServers } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { Laptop, on } from '../harness/laptop.ts';
import { releasedClone, releasedPackage, thisClone } from '../harness/released.ts';

/* Two servers with handlers and no gossip key, which c8ce94a5 allowed. The tests build on each other. */

const hosts = ['web-1', 'web-2'];
const laptop = new Laptop();
const upgrade = `dpkg --install /dist/tserf-${process.arch}.deb 2>&1`;
const patiently = { withinMs: 120_000, everyMs: 1_000 };
const agentPid = 'systemctl show -P MainPID tserf';

const untilBothAlive = () =>
  eventually(() => {
    for (const host of hosts) expect(on(host, 'tserf members -status=alive | wc -l')).toBe('2');
  }, patiently);

beforeAll(async () => {
  const oldDeb = await releasedPackage(await releasedClone('c8ce94a5'), 'deb');
  await buildRelease();
  await Promise.all(hosts.map((host) => laptop.addServer(host)));
  const settings = `retry_join: [${hosts.map((host) => on(host, 'hostname -i'))}]
handlers: [{ script: 'cat > /var/lib/tserf/greeting', on: 'user:hello' }]`;
  for (const host of hosts) {
    await laptop.run(`ssh root@${host} 'cat > /root/old.deb' < ${oldDeb}`);
    on(host, 'dpkg --install /root/old.deb; apt-get install -qy libatomic1');
    on(host, `cat > /etc/tserf/agent.yaml <<'END'\n${settings}\nEND\nsystemctl restart tserf`);
  }
  await untilBothAlive();
}, 1_800_000);

afterAll(() => {
  removeServers();
  laptop.remove();
});

test('the package refuses, says what to set, and leaves the old agent running', () => {
  const before = on('web-1', agentPid);

  expect(on('web-1', `! ${upgrade}`)).toMatch(/needs a gossip key.*trusted_network: true/);

  expect(on('web-1', agentPid)).toBe(before);
  expect(on('web-1', 'tserf version')).toContain('0.1.0');
}, 300_000);

test.each(hosts)(
  'with the setting, %s is upgraded and still gets events',
  async (host) => {
    on(host, `echo 'trusted_network: true' >> /etc/tserf/agent.yaml; ${upgrade}`);

    expect(on(host, 'tserf version')).toContain(thisClone.version);
    await untilBothAlive();
    on('web-2', `tserf event hello ${host}`);
    await eventually(() => {
      for (const each of hosts) expect(on(each, 'cat /var/lib/tserf/greeting')).toBe(host);
    }, patiently);
  },
  300_000,
);
