import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { buildRelease, install } from '../../harness/debian-servers.ts';
import { Site as Machines } from '../../harness/debian-site.ts';
import { inside } from '../../harness/docker.ts';
import { eventually } from '../../harness/eventually.ts';
import type { Episode, Fault, Release } from './episode.ts';
import {
  type Address,
  createOperator,
  domain,
  type Site,
  type SiteAgent,
  writeRelease,
} from './site.ts';
import { appTiming, healthInterval } from './timing.ts';

const server = 'web-1';

/** The app exits at its start while this file exists, so that systemd cannot repair the fault. */
const appFault = '/opt/app-fault';

const killUnit = (unit: string) => `systemctl kill --signal=KILL ${unit}; systemctl stop ${unit}`;

const faults: Readonly<Record<Fault['type'], { inject: string; repair: string }>> = {
  'kill-agent': { inject: killUnit('tserf'), repair: 'systemctl start tserf' },
  'stop-agent': { inject: 'systemctl stop tserf', repair: 'systemctl start tserf' },
  'kill-balancer': { inject: killUnit('caddy'), repair: 'systemctl start caddy' },
  'kill-app': {
    inject: `touch ${appFault}; pkill -KILL -u tserf-app-shop || true`,
    repair: `rm ${appFault}`,
  },
};

/**
 * A Debian server on which systemd runs the agent, Caddy and the app. A new release starts beside
 * the old one, so the app is always visited through Caddy. Its "hook" is the time it takes to boot.
 */
export class OneServer implements Site {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-observed-'));
  readonly #machines = new Machines();
  readonly #host = this.#machines.address(server);
  readonly identity = join(this.#dir, 'ada');
  readonly servers = [server];
  readonly runningAgents = [this.agent()];

  async start(): Promise<void> {
    await buildRelease();
    await this.#machines.add(server);
    const shop = { ...appTiming, health: { http: '/', every: healthInterval } };
    const config = {
      rpc_addr: '0.0.0.0:7373',
      rpc_anonymous: 'all',
      operators: '/opt/operators',
      handlers: [
        { use: '@tserf/handlers/deploy', with: { apps: { shop } } },
        { use: '@tserf/handlers/caddy', with: { sites: { [`http://${domain}`]: 'shop' } } },
      ],
    };
    await this.#run(`apt-get install -y caddy
      ${install}
      ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
      tserf init -trust-domain observed -bind ${this.#host}
      echo '${await createOperator(this.identity)}' > ${config.operators}
      echo '${JSON.stringify(config)}' > /etc/tserf/zz-observed.yaml
      systemctl restart tserf`);
    await this.agentsHaveMet();
  }

  async agentsHaveMet(): Promise<void> {
    await eventually(() => this.#run('tserf members'), { withinMs: 120_000, everyMs: 500 });
  }

  get logs(): string {
    return inside(this.#machines.container(server), 'journalctl --lines=3000');
  }

  agent(): SiteAgent {
    return { node: server, rpc: `${this.#host}:7373` };
  }

  addressOf(): Address {
    return { host: this.#host, port: 80 };
  }

  async hookStarted(_node: string, signal: AbortSignal): Promise<void> {
    while ((await this.#run('pgrep -u tserf-app-shop -x sleep || true')) === '')
      await sleep(300, undefined, { signal });
  }

  writeRelease(release: Release): string {
    const dir = writeRelease(this.#dir, release);
    const bootSeconds = release.flaw === 'hook-hangs' ? 'infinity' : (release.hookMs ?? 0) / 1_000;
    const app = `/usr/lib/tserf/node shop.mjs ${server} ${this.#host} $PORT`;
    const definition = {
      run: `sleep ${bootSeconds} && test ! -e ${appFault} && ${app}`,
    };
    writeFileSync(join(dir, 'tserf.yaml'), JSON.stringify(definition));
    return dir;
  }

  async inject({ type }: Fault): Promise<void> {
    await this.#run(faults[type].inject);
  }

  async repair({ type }: Fault): Promise<void> {
    await this.#run(faults[type].repair);
  }

  async close(): Promise<void> {
    this.#machines.remove();
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #run(commands: string): Promise<string> {
    return this.#machines.run(server, commands);
  }
}

/** Removes from an episode what takes a second node. */
export function onOneServer({ command, disturbance, when }: Episode): Episode {
  // Without Caddy, nobody could see what a command has done.
  if (disturbance?.type === 'kill-balancer') return { disturbance };
  const isLoopbackOnly = command?.type === 'deploy' && command.flaw === 'loopback-only';
  return {
    via: server,
    ...(command && { command: isLoopbackOnly ? { ...command, flaw: 'crashes' } : command }),
    ...(disturbance && {
      disturbance:
        disturbance.type === 'cancel' ? disturbance : { ...disturbance, nodes: [server] },
    }),
    ...(when && { when }),
  };
}
