import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildRelease, install } from '../../harness/debian-servers.ts';
import { type Machine, Site as Machines } from '../../harness/debian-site.ts';
import { docker, inside } from '../../harness/docker.ts';
import { run } from '../../harness/processes.ts';
import { runCommand, untilAccepted } from './cli.ts';
import { argumentsOf, type Episode, type Fault, firstSecret, type Release } from './episode.ts';
import {
  type Address,
  createOperator,
  domain,
  type Site,
  type SiteAgent,
  writeRelease,
} from './site.ts';
import { appTiming, healthInterval, starvedCpuPercent } from './timing.ts';

const ports = { port: 8080, spare_port: 8081 };

/** The app exits at its start while this file exists, so that systemd cannot repair the fault. */
const deadFile = '/opt/app-is-dead';

/** See the fixtures. */
const files = {
  BROKEN_FILE: '/opt/app-is-broken',
  BUSY_FILE: '/opt/worker-is-busy',
  WORKER_FILE: '/var/lib/tserf-apps/shop/shared/worker',
};

const killUnit = (unit: string) => `systemctl kill --signal=KILL ${unit}; systemctl stop ${unit}`;

/** If the host has bound the CPU controller to cgroup v1, a server's systemd cannot use it. */
const starvation = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us')
  ? {
      inject: `mountpoint -q /mnt || mount -t cgroup -o "$(grep -w cpu /proc/1/cgroup | cut -d: -f2)" none /mnt
        mkdir -p /mnt/agent; cd /mnt/agent
        echo 1000000 > cpu.cfs_period_us
        echo ${starvedCpuPercent * 10_000} > cpu.cfs_quota_us
        systemctl show --property=MainPID --value tserf > cgroup.procs`,
      repair: 'echo -1 > /mnt/agent/cpu.cfs_quota_us',
    }
  : {
      inject: `systemctl set-property --runtime tserf CPUQuotaPeriodSec=1s CPUQuota=${starvedCpuPercent}%`,
      repair: 'systemctl set-property --runtime tserf CPUQuota=',
    };

const faults: Record<Exclude<Fault['type'], 'cut-off'>, { inject: string; repair: string }> = {
  'kill-agent': { inject: killUnit('tserf'), repair: 'systemctl start tserf' },
  'stop-agent': { inject: 'systemctl stop tserf', repair: 'systemctl start tserf' },
  'starve-agent': starvation,
  'kill-balancer': { inject: killUnit('caddy'), repair: 'systemctl start caddy' },
  'kill-app': {
    inject: `touch ${deadFile}; pkill -KILL -u tserf-app-shop || true`,
    repair: `rm ${deadFile}`,
  },
  'break-app': { inject: `touch ${files.BROKEN_FILE}`, repair: `rm ${files.BROKEN_FILE}` },
};

/**
 * Debian servers on which systemd runs the agent and the app, and on one of them Caddy. The app has
 * a worker, a secret and a migration, and its releases overlap. Its "hook" is the time it takes to
 * boot.
 */
export class SystemdSite implements Site {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-observed-'));
  readonly #machines = new Machines();
  readonly identity = join(this.#dir, 'ada');
  readonly deployIdentity = join(this.#dir, 'ci');
  readonly servers: readonly Machine[];
  readonly balancer: Machine;

  constructor(servers: readonly Machine[], balancer: Machine) {
    this.servers = servers;
    this.balancer = balancer;
  }

  async start(): Promise<void> {
    await buildRelease();
    await this.#machines.add(...this.servers);
    const operator = await createOperator(this.identity);
    await this.#runOnAll(() => `${install}; echo '${operator}' > /opt/operators`);
    await this.#replaceDeployKey();
    const created = await this.#run(
      this.balancer,
      `apt-get install -y caddy > /dev/null 2>&1
      ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
      tserf init -trust-domain observed -bind ${this.#host(this.balancer)} -format=json
      ${this.#configure(this.balancer, 'first')}
      systemctl restart tserf`,
    );
    const accept = `echo '${JSON.parse(created).invitation}' | tserf init -join`;
    await untilAccepted(this.agent(this.balancer), 1);
    for (const node of this.#othersThan(this.balancer))
      await this.#run(
        node,
        `${accept}; ${this.#configure(node, 'first')}; systemctl restart tserf`,
      );
    await untilAccepted(this.agent(this.balancer), this.servers.length);
    const command = { type: 'set-secret', value: firstSecret } as const;
    const args = [...argumentsOf(command), ...(await this.prepare({ command }))];
    const { exitCode, message } = await runCommand(this.agent(this.balancer), this.identity, args);
    if (exitCode !== 0) throw new Error(`cannot set the first secret: ${message}`);
  }

  get runningAgents(): SiteAgent[] {
    return this.servers.map((node) => this.agent(node));
  }

  get logs(): string {
    return this.servers
      .map((node) => inside(this.#machines.container(node), 'journalctl | tail --bytes=1000000'))
      .join('\n');
  }

  get entrance(): Address {
    return { host: this.#host(this.balancer), port: 80 };
  }

  agent(node: string): SiteAgent {
    return { node, rpc: `${this.#host(node)}:7373` };
  }

  addressesOf(node: string): Address[] {
    return Object.values(ports).map((port) => ({ host: this.#host(node), port }));
  }

  async hookStarted(node: string, signal: AbortSignal): Promise<void> {
    const watch = "for _ in $(seq 10); do pgrep -fx 'sh boot.sh' && break; sleep 0.2; done";
    while ((await this.#run(node, watch)) === '') signal.throwIfAborted();
    signal.throwIfAborted();
  }

  async prepare({ command, hasBusyWorkers, revokesKey }: Episode): Promise<string[]> {
    if (revokesKey) await this.#replaceDeployKey();
    await this.#runOnAll(() => `${hasBusyWorkers ? 'touch' : 'rm -f'} ${files.BUSY_FILE}`);
    if (command?.type === 'deploy') return [this.#writeRelease(command)];
    if (command?.type === 'set-secret') return this.#writeSecret(command.value);
    const setting = command?.type === 'restart' ? command.setting : undefined;
    if (setting !== undefined)
      await this.#runOnAll((node) => `${this.#configure(node, setting)}; systemctl reload tserf`);
    return [];
  }

  async inject({ type, nodes }: Fault): Promise<void> {
    for (const node of nodes)
      if (type === 'cut-off') await this.#changeFirewalls('--append', node);
      else await this.#run(node, faults[type].inject);
  }

  async repair({ type, nodes }: Fault): Promise<void> {
    for (const node of nodes)
      if (type === 'cut-off') await this.#changeFirewalls('--delete', node);
      else await this.#run(node, faults[type].repair);
  }

  async close(): Promise<void> {
    this.#machines.remove();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  async #replaceDeployKey(): Promise<void> {
    const operator = await createOperator(this.deployIdentity);
    await this.#runOnAll(
      () => `sed -i '/^ci /d' /opt/operators; echo '${operator}' >> /opt/operators`,
    );
  }

  /** Returns the command that writes a node's configuration. */
  #configure(node: string, setting: string): string {
    const env = { ...files, NAME: node, ADDRESS: this.#host(node), SETTING: setting };
    const shop = { ...appTiming, ...ports, env, health: { http: '/', every: healthInterval } };
    const deploy = { use: '@tserf/handlers/deploy', with: { apps: { shop } } };
    const sites = { [`http://${domain}`]: 'shop' };
    const caddy = { use: '@tserf/handlers/caddy', with: { sites } };
    const config = {
      rpc_addr: '0.0.0.0:7373',
      rpc_anonymous: 'all',
      operators: '/opt/operators',
      handlers: node === this.balancer ? [deploy, caddy] : [deploy],
    };
    return `echo '${JSON.stringify(config)}' > /etc/tserf/zz-observed.yaml`;
  }

  #writeRelease(release: Release): string {
    const dir = writeRelease(this.#dir, release);
    const { flaw, hookMs = 1_000, migrateMs = 0 } = release;
    const needsSecret = 'test -n "$SECRET"';
    const bootSeconds = flaw === 'hook-hangs' ? 'infinity' : hookMs / 1_000;
    const definition = {
      migrate: `${needsSecret} && sleep ${migrateMs / 1_000}`,
      run: {
        web: 'sh boot.sh && /usr/lib/tserf/node shop.mjs $NAME $ADDRESS $PORT',
        worker: '/usr/lib/tserf/node worker.mjs',
      },
    };
    writeFileSync(
      join(dir, 'boot.sh'),
      `sleep ${bootSeconds} && ${needsSecret} && test ! -e ${deadFile}`,
    );
    writeFileSync(join(dir, 'tserf.yaml'), JSON.stringify(definition));
    return dir;
  }

  #writeSecret(value: string): string[] {
    const file = join(this.#dir, 'secrets.env');
    writeFileSync(file, `SECRET=${value}`);
    const recipients = join(this.#dir, 'recipients');
    return [`-env-file=${file}`, `-recipients=${recipients}`, '-new-recipients=accept'];
  }

  /** Packets are dropped on arrival, so that their sender gets no error. The observer's still pass. */
  async #changeFirewalls(action: '--append' | '--delete', isolated: string): Promise<void> {
    for (const node of this.servers) {
      const senders = node === isolated ? this.#othersThan(node) : [isolated];
      const source = senders.map((sender) => this.#host(sender)).join(',');
      const pid = docker('inspect', '--format={{.State.Pid}}', this.#machines.container(node));
      const iptables = ['iptables', action, 'INPUT', '--source', source, '--jump', 'DROP'];
      const { code, stderr } = await run('nsenter', [`--target=${pid}`, '--net', ...iptables]);
      if (code !== 0) throw new Error(`cannot change the firewall of ${node}: ${stderr}`);
    }
  }

  #othersThan(node: string): Machine[] {
    return this.servers.filter((other) => other !== node);
  }

  #machine(node: string): Machine {
    const machine = this.servers.find((server) => server === node);
    if (machine === undefined) throw new Error(`${node} is not a server`);
    return machine;
  }

  #host(node: string): string {
    return this.#machines.address(this.#machine(node));
  }

  #run(node: string, commands: string): Promise<string> {
    return this.#machines.run(this.#machine(node), commands);
  }

  async #runOnAll(commandsFor: (node: string) => string): Promise<void> {
    await Promise.all(this.servers.map((node) => this.#run(node, commandsFor(node))));
  }
}
