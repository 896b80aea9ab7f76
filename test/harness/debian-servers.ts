import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { docker, inside } from './docker.ts';
import { buildDebianImage } from './docker-images.ts';
import { eventually } from './eventually.ts';
import { blocksOf, root } from './pages.ts';
import { run } from './processes.ts';
import { signRelease } from './release-key.ts';

/*
 * Debian test servers: containers with systemd as PID 1 and a signed release of this checkout in
 * /dist.
 */

const dist = join(root, 'dist');
const servers: string[] = [];

export const install = 'curl -fsS $TSERF_URL/install.sh | sh';

/** Builds and signs a release, once per test run. `packages` is passed to `npm run package`. */
export async function buildRelease(packages: string): Promise<void> {
  const stamp = join(dist, `${packages}-${process.env['TSERF_TEST_RUN'] ?? process.pid}.stamp`);
  if (existsSync(stamp)) return;
  const made = await run(process.execPath, ['tools/release/package.mjs', packages]);
  expect(made.code, made.stdout + made.stderr).toBe(0);
  writeFileSync(join(dist, 'test-key.pem'), signRelease(dist));
  writeFileSync(stamp, '');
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
    `--volume=${dist}:/dist:ro`,
    image,
    'sh',
    '-c',
    init,
  );
}

export async function untilBooted(server: string): Promise<void> {
  await eventually(() => inside(server, 'systemctl is-system-running'), { withinMs: 60_000 });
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
