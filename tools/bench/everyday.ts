import { buildRelease, install } from '../../test/harness/debian-servers.ts';
import { type Machine, Site } from '../../test/harness/debian-site.ts';
import { buildGuideImage } from '../../test/harness/docker-images.ts';
import { eventually } from '../../test/harness/eventually.ts';
import type { Benchmark, Figure } from './figures.ts';
import { timeline } from './timeline.ts';

const runs = 3;
const soon = { withinMs: 180_000, everyMs: 1_000 };

const socket = '/run/haproxy/admin.sock';
const deployEntry = { use: '@tserf/handlers/deploy', with: { apps: { shop: {} } } };
const poolEntry = {
  use: '@tserf/handlers/load-balancer',
  with: { service: 'shop', haproxy: { socket, backend: 'web' } },
};

/** In seconds, by what was measured. */
type Durations = Readonly<Record<string, number>>;

/**
 * Times the phases of a deploy with one changed file and default settings, on one and three nodes
 * behind HAProxy. The baseline has `overlap: false`. Each node is a container with systemd.
 */
export const everyday: Benchmark = async () => {
  // Otherwise, the package of an earlier benchmark would be reused.
  process.env['TSERF_TEST_RUN'] ??= `bench-${process.pid}`;
  await buildRelease();
  const site = new Site({ image: buildGuideImage(), volumes: [] });
  try {
    const invitation = await addFirstServer(site);
    const onOne = await figuresOf(site, 1);
    for (const machine of ['web-2', 'web-3'] as const)
      await addServer(site, machine, `echo ${invitation} | tserf init -join`, [deployEntry]);
    await eventually(
      () => site.run('web-1', "tserf deploy status shop | grep 'in sync on 3'"),
      soon,
    );
    return [...onOne, ...(await figuresOf(site, 3))];
  } finally {
    site.remove();
  }
};

/** Resolves to the cluster's invitation. */
async function addFirstServer(site: Site): Promise<string | undefined> {
  const setUp = `apt-get install -y haproxy
    cat > /etc/haproxy/haproxy.cfg <<END
global
  stats socket ${socket} user tserf level admin
listen web
  bind :80
  mode http
  server-template web 20 tserf:80 init-addr last,0.0.0.0 check disabled
END
    systemctl restart haproxy
    ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
    tserf init -trust-domain=bench`;
  return /echo (\S+)/.exec(await addServer(site, 'web-1', setUp, [deployEntry, poolEntry]))?.[1];
}

async function addServer(site: Site, machine: Machine, setUp: string, handlers: readonly object[]) {
  await site.add(machine);
  const output = await site.run(
    machine,
    `${install}
    ${setUp}
    echo '${JSON.stringify({ handlers })}' > /etc/tserf/apps.yaml
    systemctl restart tserf`,
  );
  await eventually(() => site.run(machine, 'tserf members'), soon);
  return output;
}

async function figuresOf(site: Site, nodes: number): Promise<Figure[]> {
  const base = await measure(site, `restart-${nodes}`, { overlap: false });
  const own = await measure(site, `overlap-${nodes}`, {});
  return Object.keys(own[0] ?? {}).map((what) => ({
    what: `${nodes === 1 ? '1 node' : `${nodes} nodes`}: ${what}`,
    unit: 's',
    against: 'no overlap',
    base: base.map((run) => run[what] ?? Number.NaN),
    tserf: own.map((run) => run[what] ?? Number.NaN),
  }));
}

async function measure(site: Site, first: string, options: object): Promise<Durations[]> {
  await writeApp(site, first, options);
  await site.run('web-1', `tserf deploy shop ${first} ./app`);
  const all: Durations[] = [];
  for (let run = 1; run <= runs; run += 1) {
    const version = `${first}.${run}`;
    await writeApp(site, version, options);
    const deploy = await timeline(site, ['shop', version, './app'], version);
    const rollback = await timeline(site, ['rollback', 'shop', first], first);
    all.push({
      'deploy, in total': deploy.ended,
      '1. upload, sign and lease': deploy.started,
      '2. prepare and switch, until a visitor sees it': deploy.seen - deploy.started,
      '3. watch the canary': deploy.firstDone - deploy.seen,
      '4. other nodes and commit': deploy.ended - deploy.firstDone,
      'rollback, in total': rollback.ended,
      'rollback, until a visitor sees it': rollback.seen,
    });
  }
  return all;
}

async function writeApp(site: Site, page: string, options: object): Promise<void> {
  const definition = { run: '/usr/lib/tserf/node server.js', health: '/', ...options };
  await site.run(
    'web-1',
    `mkdir -p app; echo '${JSON.stringify(definition)}' > app/tserf.yaml
    echo 'require("http").createServer((_, out) => out.end("${page}")).listen(process.env.PORT)' > app/server.js`,
  );
}
