import { afterAll, beforeAll } from 'vitest';
import { buildRelease, install, runId } from '../../harness/debian-servers.ts';
import { guidePlatform, type Platform, Site } from '../../harness/debian-site.ts';
import { docker } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import { withLock } from '../../harness/lock.ts';

export const shop = '/var/lib/tserf-apps/shop';
export const soon = { withinMs: 60_000, everyMs: 200 };

const quick = { drain: '1ms', healthy_for: '1ms' };
const deployEntry = {
  use: '@tserf/handlers/deploy',
  with: { apps: { shop: { port: 8000, ...quick }, blog: quick } },
};

/** Provides the tests of a file with one server. By default, it accepts `shop`, on port 8000, and `blog`. */
export function useAppServer(handlers: readonly object[] = [deployEntry]) {
  let site: Site;
  let version = 0;
  const sh = (commands: string) => site.run('web-1', commands);

  beforeAll(async () => {
    await buildRelease();
    site = new Site(await withLock('app-server', installedPlatform));
    await site.add('web-1');
    await sh(`${write('/etc/tserf/apps.yaml', JSON.stringify({ handlers }))}
      systemctl enable --now tserf`);
    await eventually(() => sh('tserf members'), soon);
  });
  afterAll(() => site.remove());

  return {
    sh,
    address: () => site.address('web-1'),
    container: () => site.container('web-1'),
    pidOf: (name: string) => sh(`systemctl show -P MainPID tserf-app-run-${name}@shop`),
    /** Deploys a new release, and resolves to its version. */
    async deploy(definition: object, files: Readonly<Record<string, string>> = {}, app = 'shop') {
      version += 1;
      const all = Object.entries({ ...files, 'tserf.yaml': JSON.stringify(definition) });
      await sh(`rm -rf release
        ${all.map(([path, text]) => write(`release/${path}`, text)).join('\n')}
        tserf deploy ${app} ${version} ./release`);
      return String(version);
    },
  };
}

/** Installs tserf once per test run, and saves the server as an image with the agent disabled. */
async function installedPlatform(): Promise<Platform> {
  const platform = guidePlatform();
  const image = `tserf-test/app-server:${runId}`;
  if (docker('image', 'ls', '--quiet', image) === '') {
    const site = new Site(platform);
    await site.add('web-1');
    await site.run(
      'web-1',
      `${install}
      ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
      tserf init -trust-domain test -bind 127.0.0.1
      systemctl disable --now tserf`,
    );
    // The image inherits the server's label, so it is removed at the end of the run.
    docker('commit', site.container('web-1'), image);
    site.remove();
  }
  return { ...platform, image };
}

function write(path: string, text: string): string {
  return `mkdir -p $(dirname ${path}); cat > ${path} <<'END'\n${text}\nEND`;
}
