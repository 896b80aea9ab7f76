// The real programs that some suites need: where they are, and what to do when they are not there.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { root } from './setup.mjs';

/** Where CI puts a Serf that it built; `SERF_NEWEST` names another place. */
export const newestSerfPath = join(root, '.cache', 'serf-newest', 'serf');

/**
 * The Serf binaries that can be tested against.
 * @returns {{ id: string, name: string, path: string | undefined, version: string | undefined, remedy: string }[]}
 */
export function serfBinaries() {
  return [
    component({
      id: 'stable',
      name: "Debian's Serf",
      candidates: [process.env['SERF_STABLE'], onPath('serf')],
      remedy: 'apt-get install serf, or set SERF_STABLE to its path',
    }),
    component({
      id: 'newest',
      name: 'the newest Serf',
      candidates: [process.env['SERF_NEWEST'], newestSerfPath],
      remedy:
        'GOBIN="$PWD/.cache/serf-newest" go install github.com/hashicorp/serf/cmd/serf@v0.11.0, or set SERF_NEWEST to its path',
    }),
  ];
}

/**
 * The newest Node, where CI installs it.
 * @returns {{ path: string | undefined, version: string | undefined, missing: string | undefined }}
 */
export function newestNode() {
  const path = join(root, '.cache/newest-node/node_modules/node/bin/node');
  const answer = spawnSync(path, ['--version'], { encoding: 'utf8' });
  return answer.status === 0
    ? { path, version: `Node ${answer.stdout.trim()}`, missing: undefined }
    : {
        path: undefined,
        version: undefined,
        missing: 'npm install --prefix .cache/newest-node node@26',
      };
}

/**
 * The shells that command lines are completed in.
 * @returns {{ name: string, path: string | undefined, version: string | undefined, remedy: string }[]}
 */
export function shells() {
  return ['bash', 'zsh', 'fish'].map((name) => {
    const path = onPath(name);
    const remedy = `apt-get install ${name}`;
    const answer = path ? spawnSync(path, ['--version'], { encoding: 'utf8' }) : undefined;
    const version = /\d+\.\d+(\.\d+)*/.exec(answer?.stdout ?? '')?.[0];
    return { name, path: version && path, version, remedy };
  });
}

/** The servers that the plugins work with, and their packages in Debian. */
const servers = {
  age: 'age',
  curl: 'curl',
  ss: 'iproute2',
  haproxy: 'haproxy',
  nginx: 'nginx-light',
  named: 'bind9',
  dig: 'bind9-dnsutils',
  'redis-server': 'redis-server',
  memcached: 'memcached',
  nutcracker: 'nutcracker',
  prometheus: 'prometheus',
  bindfs: 'bindfs',
  sshd: 'openssh-server',
};

/**
 * Which of the servers are not installed.
 * @returns {string | undefined}
 */
export function serversAreMissing() {
  return missingPrograms(servers);
}

/**
 * Why the tests with containers cannot run on this machine.
 * @returns {string | undefined}
 */
export function dockerIsMissing() {
  const programs = {
    docker: 'docker.io',
    'docker-registry': 'docker-registry',
    busybox: 'busybox-static',
    tini: 'tini',
    serf: 'serf',
    tcpdump: 'tcpdump',
  };
  const missing = missingPrograms(programs);
  if (missing !== undefined) return missing;
  const { status } = spawnSync('docker', ['version']);
  return status === 0 ? undefined : 'no Docker Engine answers: bash .ci/docker-engine';
}

export const chromiumPath = onPath('chromium');

/**
 * Why the dashboard cannot be tested on this machine. Its screenshots need the fonts with which they were recorded.
 * @returns {string | undefined}
 */
export function browserIsMissing() {
  const fonts = ['opentype/inter', 'truetype/dejavu'];
  const hasFonts = fonts.every((folder) => existsSync(join('/usr/share/fonts', folder)));
  return chromiumPath && hasFonts
    ? undefined
    : 'apt-get install chromium fonts-inter fonts-dejavu-core';
}

/** The program that makes .deb and .rpm, where CI puts it, or on the PATH. */
export const nfpmPath = [join(root, '.cache/nfpm/nfpm'), onPath('nfpm')].find(
  (path) => path !== undefined && existsSync(path),
);

/** How to install nfpm. */
export const nfpmRemedy =
  'GOBIN="$PWD/.cache/nfpm" go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0';

/**
 * Why packages for Debian cannot be made and installed on this machine.
 * @returns {string | undefined}
 */
export function debianIsMissing() {
  return (
    missingPrograms({ mmdebstrap: 'mmdebstrap' }) ??
    (nfpmPath === undefined ? nfpmRemedy : dockerIsMissing())
  );
}

/** The emulator of AWS, where CI puts it, or on the PATH. */
export const motoPath = [join(root, '.cache', 'moto', 'bin', 'moto_server'), onPath('moto_server')]
  .filter((path) => path !== undefined)
  .find((path) => spawnSync(path, ['--help']).status === 0);

/**
 * Why the tests with AWS cannot run on this machine.
 * @returns {string | undefined}
 */
export function awsIsMissing() {
  if (!existsSync('/usr/sbin/sshd')) return 'apt-get install openssh-server openssh-client';
  if (motoPath !== undefined) return undefined;
  return "python3 -m venv .cache/moto && .cache/moto/bin/pip install 'moto[server]==5.2.7'";
}

/**
 * Why programs cannot get other folders in place of `/etc` and the like on this machine.
 * @returns {string | undefined}
 */
export function mountsAreMissing() {
  const { status } = spawnSync('unshare', ['--mount', 'true']);
  return status === 0 ? undefined : 'no mount namespaces here: run the tests as root';
}

/**
 * Why the commands of the pages cannot run on this machine: they need a network namespace, in which all ports are free.
 * @returns {string | undefined}
 */
export function labIsMissing() {
  const trial = ['--user', '--map-root-user', '--net', '--mount'];
  const { status, stderr, error } = spawnSync(
    'unshare',
    [...trial, 'ip', 'link', 'add', 'one', 'type', 'veth', 'peer', 'name', 'other'],
    { encoding: 'utf8' },
  );
  if (status === 0) return undefined;
  return `no network namespaces here (${error?.message ?? stderr.trim()}): Linux with user namespaces, apt-get install iproute2`;
}

function component({ candidates, ...rest }) {
  const path = candidates.find((candidate) => candidate && existsSync(candidate));
  if (!path) return { ...rest, path: undefined, version: undefined };
  const answer = spawnSync(path, ['version'], { encoding: 'utf8' });
  const version = answer.status === 0 ? answer.stdout.split('\n')[0]?.trim() : undefined;
  return version
    ? { ...rest, path, version }
    : { ...rest, path: undefined, version, remedy: `${path} does not run; ${rest.remedy}` };
}

/** How to install those of the programs that are missing. The values are their packages in Debian. */
function missingPrograms(/** @type {Readonly<Record<string, string>>} */ programs) {
  const missing = Object.entries(programs).filter(([program]) => onPath(program) === undefined);
  if (missing.length === 0) return undefined;
  return `apt-get install ${missing.map(([, name]) => name).join(' ')}`;
}

function onPath(command) {
  for (const folder of (process.env['PATH'] ?? '').split(delimiter)) {
    const path = join(folder, command);
    if (folder && existsSync(path)) return path;
  }
  return undefined;
}
