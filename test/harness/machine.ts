import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { composePath, kubernetesDir } from '../../tools/test/components.mjs';
import { buildNodeImage } from './docker-images.ts';
import { root } from './pages.ts';
import { pipedShell, Running, run } from './processes.ts';

/**
 * Container engines keep their sockets, images and logs on tmpfs, so nothing outlives the machine.
 */
const boot = `
set -e
hostname "$1"
mount --make-rshared /
for dir in /run /var/lib /var/log; do mount -t tmpfs tmpfs $dir; done
ip link set lo up
echo booted
# As PID 1, this shell reaps orphans. It exits, and all processes with it, when the test closes its stdin.
cat <&0 >/dev/null & wait $!
`;

/**
 * A Linux machine simulated with namespaces. It has its own network, processes and container
 * engines, shares the rest of the file system, and has no outside route. Requires root.
 */
export class Machine {
  /** The working directory, which resembles a built checkout and has its own copy of `examples`. */
  readonly dir: string;
  readonly #holder: Running;
  /** The host PID of the machine's init process. */
  readonly #pid: string;

  /**
   * Starts a machine in the new directory `name` under `parent`. The caller must delete `parent`
   * afterward.
   */
  static async start(name: string, parent: string): Promise<Machine> {
    const dir = join(parent, name);
    cpSync(join(root, 'examples'), join(dir, 'examples'), { recursive: true });
    symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
    const plugins = join(dir, 'home', '.docker', 'cli-plugins');
    mkdirSync(plugins, { recursive: true });
    if (composePath !== undefined) symlinkSync(composePath, join(plugins, 'docker-compose'));
    const namespaces = ['--net', '--mount', '--pid', '--uts', '--mount-proc'];
    const command = ['--fork', '--kill-child', 'bash', '-c', boot, 'bash', name];
    const holder = new Running('unshare', [...namespaces, ...command], {}, 'pipe');
    await holder.printed(/^booted$/m);
    return new Machine(dir, holder);
  }

  private constructor(dir: string, holder: Running) {
    this.dir = dir;
    this.#holder = holder;
    this.#pid = readFileSync(`/proc/${holder.pid}/task/${holder.pid}/children`, 'utf8').trim();
  }

  /** Starts a shell that reads commands from its stdin. */
  shell(): Running {
    return new Running('nsenter', this.#enter(...pipedShell), this.#environment(), 'pipe');
  }

  /** Runs a shell script, and resolves to its stdout. Rejects if one of its commands fails. */
  async run(script: string): Promise<string> {
    const args = this.#enter('bash', '-eo', 'pipefail', '-c', script);
    const { code, stdout, stderr } = await run('nsenter', args, this.#environment());
    if (code !== 0) throw new Error(`exit code ${code}: ${script}\n${stdout}${stderr}`);
    return stdout;
  }

  /**
   * Starts a Docker Engine with a stand-in for the official Node.js image, which can't be
   * downloaded here.
   */
  async startDocker(...flags: readonly string[]): Promise<void> {
    await this.run(`
      dockerd --dns 127.0.0.1 ${flags.join(' ')} >/var/log/dockerd.log 2>&1 &
      until docker version >/dev/null 2>&1; do kill -0 $! || { cat /var/log/dockerd.log; exit 1; }; sleep 0.2; done`);
    buildNodeImage('node:26-alpine', ['nsenter', ...this.#enter('docker')]);
  }

  /**
   * Connects two machines with a veth pair. Each end is named `lan0` and gets the given address in
   * a /24.
   */
  async connect(address: string, other: Machine, otherAddress: string): Promise<void> {
    const end = (machine: Machine) => ['name', 'lan0', 'netns', machine.#pid];
    execFileSync('ip', ['link', 'add', ...end(this), 'type', 'veth', 'peer', ...end(other)]);
    await this.run(`ip addr add ${address}/24 dev lan0; ip link set lan0 up`);
    await other.run(`ip addr add ${otherAddress}/24 dev lan0; ip link set lan0 up`);
  }

  /**
   * Connects `lan0`, with this address in a /24, to a port of the bridge `lan` on another machine.
   */
  async plugInto(bridge: Machine, address: string): Promise<void> {
    const port = `port${address.split('.').at(-1)}`;
    const peer = ['peer', 'name', port, 'netns', bridge.#pid];
    execFileSync('ip', [
      'link',
      'add',
      'name',
      'lan0',
      'netns',
      this.#pid,
      'type',
      'veth',
      ...peer,
    ]);
    await bridge.run(`ip link set ${port} master lan up`);
    await this.run(`ip addr add ${address}/24 dev lan0; ip link set lan0 up`);
  }

  /** Kills every process on the machine. */
  async stop(): Promise<void> {
    this.#holder.child.stdin?.end();
    await this.#holder.exited;
  }

  #enter(...command: readonly string[]): string[] {
    const namespaces = ['--net', '--mount', '--pid', '--uts'];
    return [`--target=${this.#pid}`, ...namespaces, 'env', `--chdir=${this.dir}`, ...command];
  }

  #environment(): NodeJS.ProcessEnv {
    const path = [kubernetesDir, dirname(process.execPath), process.env['PATH']];
    return {
      HOME: join(this.dir, 'home'),
      PATH: path.join(delimiter),
      npm_config_update_notifier: 'false',
      // The machine talks only to its own engines.
      DOCKER_HOST: undefined,
      DOCKER_CONTEXT: undefined,
      DOCKER_CONFIG: undefined,
      KUBECONFIG: undefined,
    };
  }
}
