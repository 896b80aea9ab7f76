// @module-tag nightly
// @module-tag needs/debian-servers
// @module-tag needs/history
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildRelease, removeServers } from '../harness/debian-servers.ts';
import { eventually } from '../harness/eventually.ts';
import { Laptop, on } from '../harness/laptop.ts';
import { killAll } from '../harness/processes.ts';
import { releasedClone, releasedPackage, thisClone } from '../harness/released.ts';

/* Upgrades from 58231df8 that would fail, on two self-managed servers. The tests build on each other. */

const hosts = ['web-1', 'web-2'];
const laptop = new Laptop();
const setup = 'setup ssh://root@web-1 ssh://root@web-2';
const deb = `tserf-${process.arch}.deb`;
const patiently = { withinMs: 120_000, everyMs: 1_000 };
let oldTserf: string;
let releaseDir: string;

const old = (line: string, exitCode = 0) => laptop.run(`${oldTserf} ${line}`, exitCode);
const tserf = (line: string, exitCode = 0) => laptop.run(`tserf ${line}`, exitCode);

const stateOf = (host: string) =>
  on(
    host,
    'systemctl show -P MainPID tserf; stat -c %i /usr/lib/tserf/node; ls -d /usr/lib/tserf*',
  );

const store = (host: string, file: string, text: string) =>
  on(
    host,
    `echo '${text}' | runuser -u tserf -- sh -c 'cat > /var/lib/tserf/${host}/deploy/${file}'`,
  );

beforeAll(async () => {
  const released = await releasedClone('58231df8');
  oldTserf = released.tserf;
  await releasedPackage(released, 'deb');
  releaseDir = await buildRelease();
  await Promise.all(hosts.map((host) => laptop.addServer(host)));
  laptop.write(
    'server/shop.yaml',
    `profile: wan
handlers: [{ use: "@tserf/handlers/deploy", with: { apps: { shop: {}, blog: {} } } }]`,
  );
  laptop.write('app/tserf.yaml', 'run: { worker: exec sleep infinity }\nhealthy_for: 1s');
  laptop.write('value', 'swordfish');
  laptop.write('rack.yaml', 'tags: { rack: b }');
  await old(`${setup} -config=server -self-managed -trust-domain=production`);
}, 1_800_000);

afterAll(async () => {
  await killAll();
  removeServers();
  laptop.remove();
});

test('a server that lacks the library of the new Node.js is told what to install', async () => {
  const before = hosts.map(stateOf);

  expect(await tserf(setup, 1)).toMatch(/no server was changed.*apt-get install libatomic1/s);
  expect(on('web-1', `! dpkg --install /dist/${deb} 2>&1`)).toContain('libatomic1');

  expect(hosts.map(stateOf)).toEqual(before);
  for (const host of hosts) on(host, 'apt-get install -qy libatomic1');
}, 900_000);

test('tserf deploy tserf is refused, and names tserf setup', async () => {
  const before = hosts.map(stateOf);
  await laptop.run(`dpkg-deb --extract ${join(releaseDir, deb)} unpacked`);

  const output = await old(`deploy tserf ${thisClone.version} unpacked/usr/lib/tserf`, 1);

  expect(output).toContain('Upgrade all nodes with "tserf setup"');
  expect(hosts.map(stateOf)).toEqual(before);
}, 900_000);

test('what an expiring key has signed stops the upgrade, until the advice is followed', async () => {
  await laptop.run("ssh-keygen -q -t ed25519 -N '' -f bob");
  await old("operators add -role='*' -until=8h bob@example.com bob.pub");
  await old('secret set shop FIRST -new-recipients=accept -identity=bob < value');
  await old('secret set shop SECOND < value');
  await old('deploy shop 1 app -identity=bob');
  await old('deploy stop shop -identity=bob');
  const before = hosts.map(stateOf);

  const output = await tserf(setup, 1);
  const advice = output.match(/(?<=doesn't expire: tserf ).*/g) ?? [];
  const commands = new Set(advice.flatMap((line) => line.split(', then tserf ')));

  expect(output).toMatch(/no server was changed.*web-1.*the key of bob@example.com.*web-2/s);
  expect([...commands]).toEqual([
    'deploy shop 1 SOURCE',
    'deploy stop shop',
    'secret set shop FIRST',
  ]);
  expect(on('web-1', `! dpkg --install /dist/${deb} 2>&1`)).toContain('deploy stop shop');
  expect(hosts.map(stateOf)).toEqual(before);

  for (const command of commands) await old(`${command.replace('SOURCE', 'app')} < value`);
  await tserf(`${setup} -dry-run`);
}, 900_000);

test("the last server's unusable state keeps the first from changing", async () => {
  const before = hosts.map(stateOf);
  store('web-2', 'secrets-blog.json', '{"version":1,"tserf":"0.0.1","data":{"values":[]}}');

  const output = await tserf(setup, 1);

  expect(output).toMatch(/no server was changed.*web-2.*secrets-blog.json: this version cannot/s);
  expect(hosts.map(stateOf)).toEqual(before);
  on('web-2', 'rm /var/lib/tserf/web-2/deploy/secrets-blog.json');
}, 900_000);

test('damage passes the check, and stops the upgrade at the first agent that newly reports it', async () => {
  const second = stateOf('web-2');
  store('web-1', 'releases-blog.json', '{"version":1,"tse');

  const output = await tserf(setup, 1);

  expect(output).toContain(`upgrade tserf from 0.1.0 to ${thisClone.version}`);
  expect(output).toMatch(/did not report before.*releases-blog.json.*Not changed: \S+web-2/s);
  expect(stateOf('web-2')).toBe(second);
}, 900_000);

test('once that is known, the upgrade of the mixed cluster goes on', async () => {
  await eventually(() => on('web-1', 'tserf status | grep releases-blog.json'), patiently);

  expect(await tserf(setup)).toMatch(/Warning: cannot read \S+releases-blog.*web-2 is healthy/s);

  expect(on('web-2', 'tserf version')).toContain(thisClone.version);
  await tserf('push rack.yaml -path=/etc/tserf/rack.yaml');
}, 900_000);
