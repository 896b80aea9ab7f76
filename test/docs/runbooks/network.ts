import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Machine } from '../../harness/machine.ts';
import { root } from '../../harness/pages.ts';

const addresses = {
  laptop: '10.0.0.2',
  'web-1': '10.0.0.11',
  'web-2': '10.0.0.12',
  'web-3': '10.0.0.13',
  'web-4': '10.0.0.14',
  'web-5': '10.0.0.15',
  'web-6': '10.0.0.16',
  thief: '10.0.0.66',
} as const;

export type Host = keyof typeof addresses;

const hosts = Object.entries(addresses).map(([name, address]) => `${address} ${name}`);

/**
 * Stands in for `systemctl restart tserf`, with the user, command and signal of the packaged unit.
 * Returns once the agent responds.
 */
const systemctl = `#!/bin/sh
test "$*" = 'restart tserf' || exit 1
while pkill -TERM -u tserf; do sleep 0.2; done
cd /
HOME=/var/lib/tserf STATE_DIRECTORY=/var/lib/tserf setsid setpriv --reuid=tserf --regid=tserf --init-groups \\
  tserf agent -config-dir=/etc/tserf -rpc-socket=/run/tserf/rpc.sock </dev/null >>/var/log/tserf.log 2>&1 &
until grep -q /run/tserf/ /proc/net/unix; do kill -0 $! || { cat /var/log/tserf.log; exit 1; }; sleep 0.2; done
tserf members >/dev/null`;

/**
 * Gives a machine its own users, `/etc`, `/home` and `/srv`, and installs tserf as the package
 * would.
 */
const install = `
mount --make-rprivate /
mkdir -p /run/real-etc /run/etc /run/clone /run/sbin /run/sshd
mount --bind ${root} /run/clone
touch /run/sbin/node
mount --bind ${process.execPath} /run/sbin/node
ln -s /run/clone/packages/cli/bin/tserf.js /run/sbin/tserf
cat > /run/sbin/systemctl <<'END'
${systemctl}
END
chmod +x /run/sbin/systemctl
mount --rbind /run/sbin /usr/local/sbin

mount --rbind /etc /run/real-etc
ln -s /run/real-etc/* /run/etc/
cd /run/etc
rm -f passwd* group* shadow* gshadow* subuid* subgid* hosts ssh tserf alternatives
cp -a /etc/alternatives .
printf '%s\\n' root:x:0:0::/home/root:/bin/bash sshd:x:100:65534::/run/sshd:/bin/false \\
  tserf:x:900:900::/var/lib/tserf:/bin/false bob:x:901:901::/home/bob:/bin/sh > passwd
printf '%s:*:20000::::::\\n' root sshd tserf bob > shadow
printf '%s\\n' root:x:0: tserf:x:900:bob bob:x:901: > group
printf '%s\\n' '127.0.0.1 localhost' '${hosts.join("' '")}' > hosts
mkdir ssh
mount --bind /run/etc /etc

mount -t tmpfs -o mode=755 tmpfs /home
mount -t tmpfs -o mode=755 tmpfs /srv
install -d -m 700 /home/root/.ssh
install -d -m 750 -g tserf /etc/tserf
install -d -m 700 -o tserf -g tserf /var/lib/tserf
install -d -o tserf -g tserf /run/tserf /srv/shop /etc/shop`;

/** Script prefix that sets up the environment of a root login. */
export const login =
  'export HOME=/home/root PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin; cd';

/** Machines on one switch, each with tserf installed. Needs root. */
export class Network {
  /** All machines can read this directory. */
  readonly shared = mkdtempSync(join(tmpdir(), 'tserf-runbook-'));
  readonly #machines = new Map<Host | 'switch', Machine>();

  async start(): Promise<void> {
    chmodSync(this.shared, 0o755);
    const bridge = await this.#boot('switch');
    await bridge.run('ip link add lan up type bridge');
    const plugIn = async (host: Host) => {
      const machine = await this.#boot(host);
      await machine.plugInto(bridge, addresses[host]);
      await machine.run(install);
    };
    await Promise.all((Object.keys(addresses) as Host[]).map(plugIn));
  }

  machine(host: Host): Machine {
    const machine = this.#machines.get(host);
    if (machine === undefined) throw new Error(`${host} has not started`);
    return machine;
  }

  /** Runs a script as root, and resolves to its output. Rejects if one of its commands fails. */
  run(host: Host, script: string): Promise<string> {
    return this.machine(host).run(`exec 2>&1; ${login}\n${script}`);
  }

  runOn(hosts: readonly Host[], script: string): Promise<string[]> {
    return Promise.all(hosts.map((host) => this.run(host, script)));
  }

  /** Runs a command that must fail, and resolves to its output. */
  fails(host: Host, command: string): Promise<string> {
    return this.run(host, `if ${command}; then echo 'It has succeeded.'; exit 1; fi`);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#machines.values()].map((machine) => machine.stop()));
    rmSync(this.shared, { recursive: true });
  }

  async #boot(name: Host | 'switch'): Promise<Machine> {
    const machine = await Machine.start(name, this.shared);
    this.#machines.set(name, machine);
    return machine;
  }
}
