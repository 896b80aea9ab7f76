import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';

/*
 * Test images, built locally because tests don't use a registry. Except for Debian, they consist of
 * this machine's executables, with busybox as the shell.
 */

/** Stands in for the official Node.js image, which is the base of tserf's image. */
export const nodeImage = 'tserf-test/node';

/** Contains only busybox, so it builds faster. */
export const shellImage = 'tserf-test/shell';

/** HashiCorp's Serf. */
export const serfImage = 'tserf-test/serf';

/**
 * Builds the stand-in Node.js image. `docker` is the command line used to reach the Docker Engine.
 */
export function buildNodeImage(name = nodeImage, docker: readonly string[] = ['docker']): void {
  const executables = { '/usr/local/bin/node': process.execPath, '/sbin/tini': '/usr/bin/tini' };
  importImage(name, executables, [], docker);
}

export function buildShellImage(): void {
  importImage(shellImage, {});
}

export function buildSerfImage(): void {
  importImage(serfImage, { '/bin/serf': '/usr/bin/serf' }, ['ENTRYPOINT ["serf"]']);
}

/** Debian 12 has systemd 252, and Debian 13 has systemd 257. */
type DebianRelease = 'bookworm' | 'trixie';

/** Builds a minimal Debian image with systemd and curl, and returns its name. */
export function buildDebianImage(release: DebianRelease): string {
  // The image is cached, so bump the tag whenever the package list changes.
  return bootstrapDebian(`tserf-test/debian-${release}:4`, release, [
    '--include=systemd-sysv,libatomic1,curl,openssl,haproxy,nginx-light,openssh-client',
  ]);
}

/**
 * Builds a Debian 12 image in which the packages used by the guides can be installed offline, and
 * returns its name.
 */
export function buildGuideImage(): string {
  const downloaded =
    'caddy haproxy libatomic1 nginx nodejs npm openssh-server php-fpm postgresql python3-venv sqlite3';
  return bootstrapDebian('tserf-test/debian-guides:3', 'bookworm', [
    '--include=systemd-sysv,ca-certificates,curl,openssl,openssh-client,procps,python3',
    ...downloadOptions(downloaded),
  ]);
}

/** Builds a Debian 12 image like a new cloud server, with sshd and sudo, and returns its name. */
export function buildSshImage(): string {
  return bootstrapDebian('tserf-test/debian-ssh:2', 'bookworm', [
    '--include=systemd-sysv,ca-certificates,curl,openssh-server,procps,sudo',
    ...downloadOptions('caddy libatomic1'),
  ]);
}

/** Builds a Debian 12 image with rpm and dnf, whose database is empty, and returns its name. */
export function buildRpmImage(): string {
  return bootstrapDebian('tserf-test/debian-rpm:2', 'bookworm', [
    '--include=systemd-sysv,libatomic1,procps,rpm,rpm2cpio,dnf',
  ]);
}

/**
 * Builds a Debian 13 image for the recipes, and returns its name. The frameworks and their databases
 * are installed, and the other packages that the recipes use can be installed offline.
 */
export function buildRecipeImage(): string {
  const installed = [
    'systemd-sysv,ca-certificates,curl,openssl,openssh-client,procps,postgresql,redis-server',
    'ruby-rails,ruby-rails-propshaft,ruby-bootsnap,ruby-pg,puma,php-cli,php-laravel-framework,npm',
  ];
  const downloaded = [
    'python3-venv ruby-bundler ruby-dev build-essential libpq-dev libyaml-dev',
    'composer nginx php-fpm libapache2-mod-php php-curl php-mbstring php-pgsql php-xml unzip',
    'caddy libatomic1 default-jre-headless',
  ];
  return bootstrapDebian('tserf-test/debian-recipes:3', 'trixie', [
    `--include=${installed.join(',')}`,
    ...downloadOptions(downloaded.join(' ')),
  ]);
}

function downloadOptions(packages: string): string[] {
  return [
    '--aptopt=APT::Install-Recommends "false"',
    `--customize-hook=APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only ${packages}`,
    '--skip=cleanup/apt',
  ];
}

function bootstrapDebian(
  image: string,
  release: DebianRelease,
  options: readonly string[],
): string {
  // The lock keeps test files from building the same image at once. The final removal is there
  // because a failure would otherwise leave an empty image in the cache.
  const script = `exec 9>/tmp/${image.replace('/', '-')}.lock; flock 9
    docker image inspect ${image} >/dev/null && exit
    mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io "$@" ${release} - | docker import - ${image} ||
    { docker image rm ${image}; exit 1; }`;
  execFileSync('bash', ['-o', 'pipefail', '-c', script, 'bash', ...options], { stdio: 'pipe' });
  return image;
}

function importImage(
  name: string,
  executables: Readonly<Record<string, string>>,
  changes: readonly string[] = [],
  [docker = '', ...dockerArgs]: readonly string[] = ['docker'],
): void {
  const root = mkdtempSync(join(tmpdir(), 'tserf-root-'));
  try {
    // This becomes `/`, so non-root users must be able to traverse it.
    chmodSync(root, 0o755);
    mkdirSync(join(root, 'bin'));
    for (const applet of lines('busybox', ['--list'])) {
      if (applet !== 'busybox') symlinkSync('busybox', join(root, 'bin', applet));
    }
    for (const [path, executable] of Object.entries({
      '/bin/busybox': '/bin/busybox',
      ...executables,
    })) {
      copy(realpathSync(executable), join(root, path));
      // The image has no ld.so.cache, so its loader looks only in the standard directories.
      for (const library of libraries(executable)) {
        const path = /^(\/usr)?\/lib/.test(library) ? library : join('/lib', basename(library));
        copy(realpathSync(library), join(root, path));
      }
    }
    mkdirSync(join(root, 'tmp'));
    chmodSync(join(root, 'tmp'), 0o1777);
    // Scripts expect /usr/bin/env, which busybox doesn't provide at that path.
    mkdirSync(join(root, 'usr/bin'), { recursive: true });
    symlinkSync('/bin/busybox', join(root, 'usr/bin/env'));
    const archive = `${root}.tar`;
    execFileSync('tar', ['-C', root, '-cf', archive, '.']);
    const instructions = ['ENV PATH=/usr/local/bin:/usr/bin:/bin:/sbin', ...changes];
    const flags = instructions.flatMap((change) => ['--change', change]);
    execFileSync(docker, [...dockerArgs, 'import', ...flags, archive, name], { stdio: 'pipe' });
    rmSync(archive);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Returns the paths of an executable's shared libraries, or none if it is statically linked. */
function libraries(executable: string): readonly string[] {
  const { stdout } = spawnSync('ldd', [executable], { encoding: 'utf8' });
  return stdout.split('\n').flatMap((line) => /(\/\S+) \(0x/.exec(line)?.[1] ?? []);
}

function copy(from: string, to: string): void {
  if (existsSync(to)) return;
  mkdirSync(dirname(to), { recursive: true });
  copyFileSync(from, to);
}

function lines(command: string, args: readonly string[]): readonly string[] {
  return execFileSync(command, args, { encoding: 'utf8' }).trim().split('\n');
}
