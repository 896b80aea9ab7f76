// The prerequisites of each example. `npm run example` checks them before it installs or builds
// anything.
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { lastMachine } from './network.mjs';

/**
 * `ownAddresses` means that the example's servers use the same port on different addresses, so they
 * can't share 127.0.0.1. `linuxOnly` gives the reason why it only runs on Linux.
 */
const needs = {
  'cache-pool': {
    programs: ['redis-server', 'redis-cli', 'memcached', 'nutcracker'],
    ownAddresses: true,
  },
  containers: {
    programs: ['docker', 'docker-registry', 'busybox'],
    ownAddresses: true,
    linuxOnly: 'its Docker Engine must reach a registry on a loopback address of this computer',
  },
  deploy: { programs: ['haproxy'], ownAddresses: true },
  dns: { programs: ['dig'], ownAddresses: true },
  'feature-flags': { programs: ['ssh-keygen'] },
  'load-balancer': { programs: ['haproxy', 'nginx'], ownAddresses: true },
};

/** Maps an executable to its package, where the two names differ. */
const packages = {
  'redis-server': { apt: 'redis', brew: 'redis' },
  'redis-cli': { apt: 'redis', brew: 'redis' },
  docker: { apt: 'docker.io' },
  busybox: { apt: 'busybox-static' },
  dig: { apt: 'bind9-dnsutils', brew: 'bind' },
  'ssh-keygen': { apt: 'openssh-client', brew: 'openssh' },
};

/** Exits with a list of what to install or set up if any prerequisites are missing. */
export function checkNeeds(name, hasOwnAddresses) {
  const problems = problemsOf(needs[name] ?? {}, hasOwnAddresses);
  if (problems.length === 0) return;
  for (const problem of problems) console.error(`The example ${name} needs ${problem}`);
  process.exit(1);
}

function problemsOf({ programs = [], ownAddresses, linuxOnly }, hasOwnAddresses) {
  if (process.platform === 'win32') return ['a POSIX shell. Run it in WSL.'];
  if (linuxOnly && process.platform !== 'linux') return [`Linux: ${linuxOnly}.`];
  const problems = [];
  const missing = programs.filter((program) => !isInstalled(program));
  if (missing.length > 0) problems.push(`${missing.join(', ')}:\n  ${installCommand(missing)}`);
  if (ownAddresses && !hasOwnAddresses) {
    const command = `for n in $(seq ${lastMachine}); do sudo ifconfig lo0 alias 127.1.0.$n; done`;
    problems.push(
      `an address for each machine. On macOS, this adds them until the next reboot:\n  ${command}`,
    );
  }
  return problems;
}

function isInstalled(program) {
  const dirs = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin'];
  return dirs.some((dir) => existsSync(join(dir, program)));
}

function installCommand(programs) {
  const manager = process.platform === 'darwin' ? 'brew' : 'apt';
  const names = new Set(programs.map((program) => packages[program]?.[manager] ?? program));
  return `${manager === 'apt' ? 'sudo ' : ''}${manager} install ${[...names].join(' ')}`;
}
