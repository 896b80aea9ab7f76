import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  buildRelease,
  install,
  removeServers,
  startServer,
  untilBooted,
} from '../../test/harness/debian-servers.ts';
import { docker, inside } from '../../test/harness/docker.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { writeApp } from './deploy.ts';
import type { Benchmark } from './figures.ts';

const runs = 4;
const server = `bench-${process.pid}`;

const apps = {
  hooked: { dir: '/srv/hooked' },
  supervised: { run: 'exec sleep infinity', drain: '1ms', healthy_for: '1ms' },
};

/**
 * Compares the CPU time that a one-line change to 15,000 files costs a node, with `run` and with
 * `dir`. The node is a container with systemd and the Debian package.
 */
export const run: Benchmark = async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
  try {
    await setUpServer();
    docker('cp', writeApp(join(dir, 'app')), `${server}:/root/app`);
    const [, ...costs] = Array.from({ length: 1 + runs }, (_, index) => ({
      hooked: cpuSecondsOf('hooked', index + 1),
      supervised: cpuSecondsOf('supervised', index + 1),
    }));
    return [
      {
        what: "a node's CPU time for one changed file, with 'run'",
        unit: 's',
        against: "'dir'",
        base: costs.map(({ hooked }) => hooked),
        tserf: costs.map(({ supervised }) => supervised),
      },
    ];
  } finally {
    removeServers();
    rmSync(dir, { recursive: true });
  }
};

async function setUpServer(): Promise<void> {
  // Otherwise, the package of an earlier benchmark would be reused.
  process.env['TSERF_TEST_RUN'] ??= server;
  await buildRelease();
  startServer(server, ['--volume=/var/lib/tserf-apps', '--volume=/srv']);
  await untilBooted(server);
  const configuration = { handlers: [{ use: '@tserf/handlers/deploy', with: { apps } }] };
  inside(
    server,
    `set -e; ${install}
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    tserf init -trust-domain bench -bind 127.0.0.1
    install -d -o tserf ${apps.hooked.dir}
    echo '${JSON.stringify(configuration)}' > /etc/tserf/apps.yaml
    systemctl restart tserf`,
  );
  await eventually(() => inside(server, 'tserf members'), { withinMs: 60_000 });
}

/** Counts systemd and all of its services, but not the command. */
function cpuSecondsOf(app: keyof typeof apps, version: number): number {
  const output = inside(
    server,
    `set -e; cd /root
    stat=/sys/fs/cgroup$(systemctl show -P ControlGroup system.slice)/../cpu.stat
    used() { sed -n 's/^usage_usec //p' $stat; }
    echo '// One more line.' >> app/server.js
    before=$(used)
    tserf deploy ${app} ${version} ./app >&2
    echo $(($(used) - before))`,
  );
  return Number(output) / 1e6;
}
