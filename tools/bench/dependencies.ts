import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { downloadWheels, type Site, siteName } from '../../test/harness/debian-site.ts';
import { serve, withCaddyServer } from './caddy-server.ts';
import type { Benchmark } from './figures.ts';
import { timeline } from './timeline.ts';

const runs = 3;

/** After a deploy, the node stops the old instance and deletes the oldest release. */
const cleanupMs = 5_000;

const requirements = fileURLToPath(new URL('requirements.txt', import.meta.url));
const command = 'python3 -m venv venv && venv/bin/pip install -r requirements.txt';

/**
 * Times one changed line in an app with Django's usual dependencies, which `build` or `install`
 * installs. The wheels are on the local disk, so a real `build` is slower.
 */
export const dependencies: Benchmark = () => {
  downloadWheels(requirements, '3.11');
  return withCaddyServer(async (site) => {
    await serve(site, { [`http://${siteName}`]: 'shop' });
    const withInstall = { install: { run: command, inputs: ['requirements.txt'] } };
    // Only the running release passes its dependencies on, so the two kinds can't alternate.
    async function series(name: string, options: object): Promise<number[]> {
      const seconds: number[] = [];
      for (let run = 0; run <= runs; run += 1)
        seconds.push(await secondsUntilLive(site, `${name}-${run}`, options));
      return seconds.slice(1);
    }
    const base = await series('build', { build: command });
    const tserf = await series('install', withInstall);
    const what = "one changed line with 'install', until a visitor sees it";
    return [{ what, unit: 's', against: "'build'", base, tserf }];
  });
};

async function secondsUntilLive(site: Site, version: string, options: object): Promise<number> {
  const definition = { ...options, run: 'venv/bin/gunicorn --bind :$PORT app:app', health: '/' };
  await site.run(
    'web-1',
    `mkdir -p app; cd app
    echo '${JSON.stringify(definition)}' > tserf.yaml
    echo '${readFileSync(requirements, 'utf8')}' > requirements.txt
    echo 'def app(_, respond): respond("200 OK", []); return [b"${version}"]' > app.py`,
  );
  const { seen } = await timeline(site, ['shop', version, './app'], version);
  await sleep(cleanupMs);
  return seen;
}
