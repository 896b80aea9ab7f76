import { buildRelease, install } from '../../test/harness/debian-servers.ts';
import { Site } from '../../test/harness/debian-site.ts';
import { eventually } from '../../test/harness/eventually.ts';

/** Provides one server, `web-1`: a container with systemd, the Debian package and Debian's Caddy. */
export async function withCaddyServer<Result>(use: (site: Site) => Promise<Result>) {
  // Otherwise, the package of an earlier benchmark would be reused.
  process.env['TSERF_TEST_RUN'] ??= `bench-${process.pid}`;
  await buildRelease();
  const site = new Site();
  try {
    await site.add('web-1');
    await site.run(
      'web-1',
      `${install}
      apt-get install -y caddy python3-venv
      ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
      tserf init -trust-domain=bench`,
    );
    return await use(site);
  } finally {
    site.remove();
  }
}

/**
 * Configures the server's apps, and restarts its agent.
 *
 * @param sites The name of each app, by its site.
 */
export async function serve(site: Site, sites: Readonly<Record<string, string>>): Promise<void> {
  const apps = Object.fromEntries(Object.values(sites).map((app) => [app, {}]));
  const handlers = [
    { use: '@tserf/handlers/deploy', with: { apps } },
    { use: '@tserf/handlers/caddy', with: { sites } },
  ];
  await site.run(
    'web-1',
    `echo '${JSON.stringify({ handlers })}' > /etc/tserf/apps.yaml; systemctl restart tserf`,
  );
  await eventually(() => site.run('web-1', 'tserf members'), { withinMs: 60_000, everyMs: 1_000 });
}
