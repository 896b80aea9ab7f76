import { afterAll, beforeAll } from 'vitest';
import { buildRelease, install } from '../../harness/debian-servers.ts';
import { eventually } from '../../harness/eventually.ts';
import { Site } from '../../harness/debian-site.ts';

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
    await buildRelease(`${process.arch}.deb`);
    site = new Site();
    await site.add('web-1');
    await sh(`${install}
      ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
      tserf init -trust-domain test -bind 127.0.0.1
      ${write('/etc/tserf/apps.yaml', JSON.stringify({ handlers }))}
      systemctl restart tserf`);
    await eventually(() => sh('tserf members'), soon);
  }, 900_000);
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

function write(path: string, text: string): string {
  return `mkdir -p $(dirname ${path}); cat > ${path} <<'END'\n${text}\nEND`;
}
