import { randomUUID } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { runLabel } from '../../tools/test/docker-leftovers.mjs';
import { docker, inside } from './docker.ts';
import { buildDebianImage } from './docker-images.ts';
import { eventually } from './eventually.ts';
import { withLock } from './lock.ts';
import { blocksOf, root } from './pages.ts';
import { run } from './processes.ts';
import { signRelease } from './release-key.ts';

/*
 * Debian test servers: containers with systemd as PID 1 and a signed release of this checkout in
 * /dist.
 */

/** Test files that run together share what they build. Other programs build their own. */
export const runId = process.env['TSERF_TEST_ID'] ?? randomUUID();

/** A flag for Docker, which has the object removed at the end of the test run at the latest. */
export const ofThisRun = `--label=${runLabel}=${runId}`;

export const install = 'curl -fsS $TSERF_URL/install.sh | sh';

/** The servers are offline, so "apt-get update" would only wait for timeouts. */
export const skipAptUpdate = `printf '#!/bin/sh\\n[ "$1" = update ] || exec /usr/bin/apt-get "$@"' > /usr/local/bin/apt-get
  chmod +x /usr/local/bin/apt-get`;

export const caddyCa = '/var/lib/caddy/.local/share/caddy/pki/authorities/local/root.crt';

const servers: string[] = [];
let releaseDir: string | undefined;

/**
 * Builds and signs a release, once per test run, and resolves to its directory. Servers that start
 * afterward have it in /dist. `packages` is passed to `npm run package`.
 */
export async function buildRelease(packages = `${process.arch}.deb`): Promise<string> {
  // `tserf setup` looks here too.
  const dir = join(root, '.cache/packages', packages);
  const stamp = join(dir, `${runId}.stamp`);
  await withLock(`release-${packages}`, async () => {
    if (existsSync(stamp)) return;
    const made = await run(process.execPath, ['tools/release/package.mjs', packages, '--cache']);
    expect(made.code, made.stdout + made.stderr).toBe(0);
    writeFileSync(join(dir, 'test-key.pem'), signRelease(dir));
    writeFileSync(stamp, '');
  });
  releaseDir = dir;
  return dir;
}

/** Starts a server. `options` are passed to `docker run`. */
export function startServer(
  name: string,
  options: readonly string[],
  image = buildDebianImage('bookworm'),
): void {
  servers.push(name);
  // systemd needs its own cgroup, which Docker provides only on some hosts.
  const init = `cd /sys/fs; umount -R cgroup; mount -t cgroup2 none cgroup
    group=$(mktemp -d cgroup/${name}-XXXX); chmod 755 $group; echo $$ >$group/cgroup.procs; exec /sbin/init`;
  docker(
    'run',
    '--detach',
    `--name=${name}`,
    ofThisRun,
    ...options,
    '--env=container=docker',
    '--env=TSERF_URL=file:///dist',
    '--env=TSERF_RELEASE_KEY=/dist/test-key.pem',
    '--cgroupns=private',
    '--cap-add=SYS_ADMIN',
    '--cap-add=NET_ADMIN',
    '--security-opt=apparmor=unconfined',
    '--security-opt=seccomp=unconfined',
    '--tmpfs=/run',
    ...(releaseDir === undefined ? [] : [`--volume=${releaseDir}:/dist:ro`]),
    image,
    'sh',
    '-c',
    init,
  );
}

export async function untilBooted(server: string): Promise<void> {
  await eventually(() => inside(server, 'systemctl is-system-running'), {
    withinMs: 60_000,
    everyMs: 500,
  });
}

/** Waits for a server to shut down and restarts it, which completes a container's reboot. */
export async function powerOn(server: string): Promise<void> {
  await run('docker', ['wait', server]);
  await run('docker', ['start', server]);
  await untilBooted(server);
}

export function removeServers(): void {
  if (servers.length > 0) docker('rm', '--force', '--volumes', ...servers.splice(0));
}

/** Runs a command that must fail, and returns its stdout and stderr. */
export function failureOf(server: string, command: string): string {
  return inside(server, `! { ${command}; } 2>&1`);
}

/** Sends a request to `tserf-control` as the agent's user, and returns the response. */
export function sendToRootScript(server: string, request: string): string {
  const client = 'net.connect("/run/tserf-control.sock").end(process.argv[1]).pipe(process.stdout)';
  return docker('exec', '--user=tserf', server, '/usr/lib/tserf/node', '--eval', client, request);
}

/** Returns the shell blocks in a section of a guide. */
export function serviceGuide(heading: string, guide = 'service.md'): string[] {
  const blocks = blocksOf(`docs/guides/${guide}`).filter(
    (block) => block.heading === heading && block.language === 'sh',
  );
  expect(blocks, heading).not.toEqual([]);
  return blocks.map(({ text }) => `set -e\n${text}`);
}
