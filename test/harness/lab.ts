import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Running } from './processes.ts';

/** The reader's machine, and a second one on the same network, also known as seed.example.com. */
export const here = '10.0.0.7';
export const there = '10.0.0.5';

/*
 * Unprivileged Linux namespaces simulate two machines with separate network stacks. They share the
 * real file system, but get their own /etc/hosts and an empty, writable /etc/serf and
 * /var/lib/serf.
 */
const makeMachines = `
set -e
mkdir -p "$1/real-etc" "$1/etc"
mount --bind /etc "$1/real-etc"
mount -t tmpfs none "$1/etc"
for each in "$1"/real-etc/*; do ln -s "$each" "$1/etc/"; done
rm -f "$1/etc/hosts" "$1/etc/serf"
printf '127.0.0.1 localhost\\n${there} seed.example.com\\n' >"$1/etc/hosts"
mkdir "$1/etc/serf"
mount --bind "$1/etc" /etc
mount -t tmpfs none /var/lib
mkdir /var/lib/serf

ip link set lo up
ip link add lan0 type veth peer name lan1
ip addr add ${here}/24 dev lan0
unshare --net sh -c 'ip link set lo up; echo machine; exec cat' <&3 >"$1/there" &
while ! [ -s "$1/there" ]; do kill -0 $!; sleep 0.05; done
ip link set lan1 netns $!
nsenter --net --target $! sh -c 'ip addr add ${there}/24 dev lan1; ip link set lan1 up; ip route add default dev lan1'
ip link set lan0 up
ip route add default dev lan0
echo "there is $!"
exec cat >/dev/null
`;

/** Two simulated machines on which every port and path used in the documentation is available. */
export class Lab {
  readonly #holder: Running;
  readonly #dir: string;
  readonly #there: string;
  readonly #started: Running[] = [];

  /** Starts the machines. `dir` must be empty, and the caller must delete it afterward. */
  static async start(dir: string): Promise<Lab> {
    mkdirSync(join(dir, 'lab'));
    const script = `exec 3<&0; ${makeMachines}`;
    const holder = new Running(
      'unshare',
      ['--user', '--map-root-user', '--net', '--mount', 'sh', '-c', script, 'sh', join(dir, 'lab')],
      {},
      'pipe',
    );
    const [, there = ''] = await holder.printed(/there is (\d+)/);
    return new Lab(holder, dir, there);
  }

  private constructor(holder: Running, dir: string, there: string) {
    this.#holder = holder;
    this.#dir = dir;
    this.#there = there;
  }

  /** Starts a command on one of the machines, in the lab's directory. */
  start(
    machine: typeof here | typeof there,
    command: readonly string[],
    environment = {},
  ): Running {
    const target = machine === here ? this.#holder.pid : this.#there;
    const enter = ['--user', '--mount', '--preserve-credentials', `--target=${this.#holder.pid}`];
    const running = new Running(
      'nsenter',
      [...enter, `--net=/proc/${target}/ns/net`, `--wd=${this.#dir}`, 'setsid', ...command],
      environment,
      'pipe',
    );
    this.#started.push(running);
    return running;
  }

  /** Stops both machines and every process on them. */
  async tearDown(): Promise<void> {
    for (const { pid } of this.#started) killGroup(pid);
    this.#holder.child.stdin?.end();
    await this.#holder.kill();
  }
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
