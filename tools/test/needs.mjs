// The prerequisites that a test file can declare, with a module tag such as `needs/docker`.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { root as repository } from '../build/setup.mjs';
import { releasedCommits } from '../release/released-commits.mjs';
import {
  awsCliPath,
  bunPath,
  caddyPaths,
  composePath,
  denoPath,
  kubernetesDir,
  motoPath,
  nfpmModule,
  nfpmPath,
  onPath,
  pnpmPath,
  serfBinaries,
  windowsNodePath,
  winePath,
} from './components.mjs';

const [debianSerf, newestSerf] = serfBinaries;

/** Each function returns what to install or do, or undefined if this machine meets the need. */
export const needs = {
  age: () => programs({ age: 'age' }),
  'aws-cli': () =>
    files([awsCliPath], 'micromamba create -p "$PWD/.cache/aws-cli" -c conda-forge awscli'),
  bind: () => programs({ named: 'bind9', dig: 'bind9-dnsutils' }),
  bindfs: () => programs({ bindfs: 'bindfs' }) ?? files(['/dev/fuse'], 'modprobe fuse'),
  bsdtar: () => programs({ bsdtar: 'libarchive-tools' }),
  'build-tools': () =>
    files([pnpmPath], 'npm install --prefix .cache/pnpm pnpm@10') ??
    succeeds(['python3', '-c', 'import ensurepip'], 'apt-get install python3-venv') ??
    programs({ git: 'git', zip: 'zip' }),
  'bun-and-deno': () =>
    files([bunPath, denoPath], 'npm install --prefix .cache/runtimes bun@1 deno@2'),
  caches: () =>
    programs({ 'redis-server': 'redis-server', memcached: 'memcached', nutcracker: 'nutcracker' }),
  caddy: () => files(Object.values(caddyPaths), 'run .ci/install, which downloads Caddy'),
  // The reference screenshots were taken with these fonts.
  chromium: () =>
    files(
      [onPath('chromium'), '/usr/share/fonts/opentype/inter', '/usr/share/fonts/truetype/dejavu'],
      'apt-get install chromium fonts-inter fonts-dejavu-core',
    ),
  compose: () =>
    files(
      [composePath],
      'micromamba create -p "$PWD/.cache/compose" -c conda-forge docker-compose',
    ),
  'debian-serf': () => files([debianSerf.path], debianSerf.remedy),
  // Containers that run systemd, and a package of this checkout to install on them.
  'debian-servers': () =>
    programs({ mmdebstrap: 'mmdebstrap' }) ??
    files([nfpmPath], `GOBIN="$PWD/.cache/nfpm" go install ${nfpmModule}`) ??
    dockerEngine(),
  // The engine, and what the test images are made of.
  docker: () =>
    programs({
      'docker-registry': 'docker-registry',
      busybox: 'busybox-static',
      tini: 'tini',
      serf: 'serf',
      tcpdump: 'tcpdump',
    }) ?? dockerEngine(),
  go: () => programs({ go: 'golang-go' }),
  haproxy: () => programs({ haproxy: 'haproxy' }),
  // The released commits, which a shallow clone lacks.
  history: () =>
    succeeds(
      ['git', '-C', repository, 'rev-list', '--no-walk', ...releasedCommits, '--'],
      "fetch the repository's whole history: git fetch --unshallow",
    ),
  kubernetes: () =>
    files([join(kubernetesDir, 'kubelet'), '/usr/lib/cni/bridge'], 'run .ci/install weekly'),
  // Machines on a switch whose firewall injects faults.
  lan: () => root() ?? programs({ ip: 'iproute2', nft: 'nftables' }),
  'loop-disks': () =>
    root() ??
    succeeds(['losetup', '--find'], 'use a Linux machine that has loop devices') ??
    programs({ 'mkfs.ext4': 'e2fsprogs', 'mkfs.xfs': 'xfsprogs' }),
  // Simulated machines with their own users, firewalls and container engines.
  machines: () => root() ?? programs({ ip: 'iproute2', iptables: 'iptables', pkill: 'procps' }),
  moto: () =>
    files(
      [motoPath],
      "python3 -m venv .cache/moto && .cache/moto/bin/pip install 'moto[server]==5.2.7'",
    ),
  // Private networks for an unprivileged user, in which every port is free.
  namespaces: () =>
    succeeds(
      'unshare --user --map-root-user --net --mount ip link add type veth'.split(' '),
      'use Linux with user namespaces, and apt-get install iproute2',
    ),
  nginx: () => programs({ nginx: 'nginx-light' }),
  prometheus: () => programs({ prometheus: 'prometheus' }),
  root,
  script: () => programs({ script: 'bsdutils' }),
  serf: () =>
    process.env['SERF_UNDER_TEST'] === undefined
      ? files([newestSerf.path], newestSerf.remedy)
      : files([process.env['SERF_UNDER_TEST']], 'set SERF_UNDER_TEST to the path of a Serf binary'),
  shells: () => programs({ bash: 'bash', zsh: 'zsh', fish: 'fish', tcsh: 'tcsh' }),
  ss: () => programs({ ss: 'iproute2' }),
  sshd: () => files(['/usr/sbin/sshd'], 'apt-get install openssh-server openssh-client'),
  // On other systems, Node.js for Windows runs under Wine.
  windows: () =>
    process.platform === 'win32'
      ? undefined
      : files(
          [winePath, windowsNodePath],
          'run .ci/install weekly, which downloads Wine and Node.js for Windows',
        ),
};

/** @type {Map<string, string | undefined>} */
const checked = new Map();

/** Returns what to install or do before a file with these tags can run. */
export function remediesFor(/** @type {readonly string[]} */ tags) {
  return Object.entries(needs).flatMap(([name, check]) => {
    if (!tags.includes(`needs/${name}`)) return [];
    if (!checked.has(name)) checked.set(name, check());
    return checked.get(name) ?? [];
  });
}

/** @param {Readonly<Record<string, string>>} packages Maps each program to its Debian package. */
export function programs(packages) {
  const missing = Object.entries(packages).filter(([program]) => onPath(program) === undefined);
  if (missing.length === 0) return undefined;
  return `apt-get install ${missing.map(([, name]) => name).join(' ')}`;
}

function dockerEngine() {
  return (
    programs({ docker: 'docker.io' }) ??
    succeeds(
      ['docker', 'version'],
      'start the Docker Engine; without systemd, run .ci/docker-engine',
    )
  );
}

function root() {
  return succeeds(['unshare', '--mount', 'true'], 'run the tests as root on Linux');
}

function files(/** @type {(string | undefined)[]} */ paths, /** @type {string} */ remedy) {
  return paths.every((path) => path !== undefined && existsSync(path)) ? undefined : remedy;
}

function succeeds(/** @type {string[]} */ [command, ...args], /** @type {string} */ remedy) {
  return spawnSync(command, args).status === 0 ? undefined : remedy;
}
