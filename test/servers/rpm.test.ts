// @module-tag nightly
// @module-tag needs/debian-servers
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { nfpmPath } from '../../tools/test/components.mjs';
import {
  buildRelease,
  failureOf,
  removeServers,
  startServer,
  untilBooted,
} from '../harness/debian-servers.ts';
import { inside } from '../harness/docker.ts';
import { buildRpmImage } from '../harness/docker-images.ts';

/* Upgrades the .rpm with Debian's rpm and dnf. */

const server = `rpm-${process.pid}`;
const file = `/dist/tserf-${process.arch}.rpm`;
const dnf = 'dnf --assumeyes --releasever=1';
const installed = () =>
  inside(
    server,
    'pidof tserf; stat -c %i /usr/lib/tserf/node; rpm -q tserf; ls -d /usr/lib/tserf*',
  );

/** Builds `system.rpm`, which stands in for the packages of the operating system. */
function buildSystemPackage(dir: string): void {
  const provides = ['glibc = 2.36', 'libstdc++ = 12', 'libatomic', 'tar', 'gzip', '/bin/sh'];
  const definition = { name: 'system', arch: 'all', version: '1.0.0', provides };
  writeFileSync(join(dir, 'system.json'), JSON.stringify(definition));
  const args = ['package', '--config=system.json', '--target=system.rpm'];
  execFileSync(nfpmPath ?? 'nfpm', args, { cwd: dir });
}

beforeAll(async () => {
  buildSystemPackage(await buildRelease(`${process.arch}.rpm`));
  startServer(server, ['--hostname=web'], buildRpmImage());
  await untilBooted(server);
  inside(server, `${dnf} install /dist/system.rpm ${file}`);
}, 1_800_000);
afterAll(removeServers);

test.each([`${dnf} reinstall`, 'rpm --upgrade --force'])(
  '%s fails and changes nothing if the configuration is invalid',
  (command) => {
    const before = installed();
    inside(server, "echo 'tagz: {}' > /etc/tserf/typo.yaml");
    onTestFinished(() => void inside(server, 'rm /etc/tserf/typo.yaml'));

    expect(failureOf(server, `${command} ${file}`)).toMatch(/rejects the configuration.*tagz/s);
    expect(installed()).toBe(before);
  },
);

test('dnf changes nothing if the state is unusable, but goes on if it is only damaged', () => {
  const before = installed();
  const specs = '/var/lib/tserf/web/deploy/rollouts/specs.json';
  const store = (text: string) =>
    inside(
      server,
      `echo '${text}' | runuser -u tserf -- sh -c 'mkdir -p ${dirname(specs)}; cat > ${specs}'`,
    );
  inside(
    server,
    `echo 'handlers: [{ use: "@tserf/handlers/deploy", with: { unsigned: true, apps: {} } }]' > /etc/tserf/deploy.yaml`,
  );

  store('{"version":99,"tserf":"99.0.0","data":[]}');
  expect(failureOf(server, `${dnf} reinstall ${file}`)).toContain(`${specs}: this version cannot`);
  expect(installed()).toBe(before);

  store('{"version":1,"tse');
  inside(server, `${dnf} reinstall ${file}`);
  expect(installed()).not.toBe(before);
  expect(inside(server, 'tserf members')).toContain('alive');
});
