import { setTimeout as sleep } from 'node:timers/promises';
import type { Site } from '../../test/harness/debian-site.ts';
import { serve, withCaddyServer } from './caddy-server.ts';
import type { Benchmark, Figure } from './figures.ts';
import { cpuSecondsIn, memoryMiBIn } from './usage.ts';

const settleMs = 45_000;
const idleSeconds = 60;

const node = '/usr/lib/tserf/node';

/** The short waits only make the deploys quicker. */
const definition = { run: `${node} server.js`, health: '/up', healthy_for: '1ms', drain: '1ms' };

/** Compares an idle server that has several apps behind Caddy with one that has a single app. */
export const idle: Benchmark = (_, { apps }) =>
  withCaddyServer(async (site) => {
    const one = await idleCosts(site, 1);
    const many = await idleCosts(site, apps);
    const figure = (key: keyof typeof one, what: string, unit: string): Figure => ({
      what: `idle with ${apps} apps: ${what}`,
      unit,
      against: '1 app',
      base: [one[key]],
      tserf: [many[key]],
    });
    return [
      figure('agentPercent', "the agent's share of a core", '%'),
      figure('caddyPercent', "Caddy's share of a core", '%'),
      figure('agentMiB', "the agent's memory", 'MiB'),
    ];
  });

/** Tracks the agent's memory over 30 deploys of an app with a worker, a job and a migration. */
export const growth: Benchmark = () =>
  withCaddyServer(async (site) => {
    await serve(site, { 'shop.localhost': 'shop' });
    const options = {
      migrate: 'true',
      run: { web: definition.run, worker: 'exec sleep infinity' },
      jobs: { nightly: { cron: '@daily', run: 'true' } },
    };
    const samples: number[] = [];
    for (let version = 1; version <= 30; version += 1) {
      await deploy(site, 'shop', version, options);
      samples.push(await agentMiB(site));
    }
    return [14, 22, 30].map((count) => ({
      what: `the agent's memory after ${count} deploys`,
      unit: 'MiB',
      against: 'after 6:',
      base: samples.slice(5, 6),
      tserf: samples.slice(count - 1, count),
    }));
  });

async function idleCosts(site: Site, count: number) {
  const apps = Array.from({ length: count }, (_, index) => `a${index + 1}`);
  await serve(site, Object.fromEntries(apps.map((app) => [`${app}.localhost`, app])));
  for (const app of apps) await deploy(site, app, count);
  await sleep(settleMs);
  const [agentPercent, caddyPercent] = await Promise.all([
    cpuPercent(site, 'tserf'),
    cpuPercent(site, 'caddy'),
  ]);
  const costs = { agentPercent, caddyPercent, agentMiB: await agentMiB(site) };
  // This fails unless everything is being served.
  await site.run('web-1', 'tserf status');
  return costs;
}

async function deploy(site: Site, app: string, version: number, options = {}): Promise<void> {
  await site.run(
    'web-1',
    `mkdir -p app; echo '${JSON.stringify({ ...definition, ...options })}' > app/tserf.yaml
    echo 'require("http").createServer((_, out) => out.end("${version}")).listen(process.env.PORT)' > app/server.js
    tserf deploy ${app} ${version} ./app`,
  );
}

async function cpuPercent(site: Site, unit: string): Promise<number> {
  const used = async () => cpuSecondsIn(await readProcFile(site, unit, 'stat'));
  const before = await used();
  await sleep(1_000 * idleSeconds);
  return (100 * ((await used()) - before)) / idleSeconds;
}

async function agentMiB(site: Site): Promise<number> {
  return memoryMiBIn(await readProcFile(site, 'tserf', 'status'), 'VmRSS');
}

function readProcFile(site: Site, unit: string, file: string): Promise<string> {
  return site.run('web-1', `cat /proc/$(systemctl show -P MainPID ${unit})/${file}`);
}
