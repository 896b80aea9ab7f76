import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { caddyPaths } from '../../../tools/test/components.mjs';
import { Agent, type AgentSettings, tserf } from '../../harness/agents.ts';
import { Caddy } from '../../harness/caddy.ts';
import { eventually } from '../../harness/eventually.ts';
import { freePort } from '../../harness/ports.ts';
import { App } from './app.ts';
import { balancerNode, type Fault, type Release } from './episode.ts';
import { type Address, createOperator, domain, type Site, writeRelease } from './site.ts';
import { appTiming, healthInterval } from './timing.ts';

/** A proxy for the service `shop`. Its servers have the tag `role=web`, and their port in `http`. */
interface Balancer {
  /** The entry of `handlers` that drives it. */
  readonly plugin: object;
  /** Where visitors reach it on 127.0.0.1, once it has started. */
  readonly port: number;
  start(): Promise<void>;
  kill(): Promise<void>;
}

/**
 * The processes of a balancer and its servers. Each node has its own loopback address, so an app
 * that listens only on 127.0.0.1 passes its health check, but is out of the balancer's reach.
 */
export class ProcessSite implements Site {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-observed-'));
  readonly identity = join(this.#dir, 'ada');
  readonly servers = ['web-1', 'web-2', 'web-3'];
  readonly #balancer: Balancer;
  readonly #apps = new Map<string, App>();
  readonly #settings = new Map<string, AgentSettings>();
  /** Includes the agents that have exited, for their logs. */
  readonly #agents: Agent[] = [];

  constructor(createBalancer: (dir: string) => Balancer) {
    this.#balancer = createBalancer(this.#dir);
  }

  async start(): Promise<void> {
    writeFileSync(join(this.#dir, 'operators'), await createOperator(this.identity));
    const nodes = [balancerNode, ...this.servers];
    for (const [index, node] of nodes.entries()) {
      const host = `127.0.0.${10 + index}`;
      this.#settings.set(node, {
        node,
        host,
        gossipPort: await freePort(),
        rpcPort: await freePort(),
      });
      if (node !== balancerNode)
        this.#apps.set(node, await App.create(node, host, join(this.#dir, `shop-${node}`)));
    }
    await this.#balancer.start();
    for (const node of nodes) await this.#startAgent(node);
    await this.agentsHaveMet();
  }

  async agentsHaveMet(): Promise<void> {
    const check = async () => {
      for (const node of this.#settings.keys()) {
        const statuses = await this.agent(node).statuses();
        const missing = [...this.#settings.keys()].find((other) => statuses[other] !== 'alive');
        if (missing !== undefined) throw new Error(`${node} does not list ${missing} as alive`);
      }
    };
    await eventually(check, { withinMs: 120_000, everyMs: 500 });
  }

  get runningAgents(): Agent[] {
    return this.#agents.filter(({ process }) => process.alive);
  }

  get logs(): string {
    return this.#agents
      .map(({ node, process }) => `--- ${node}\n${process.stdout}${process.stderr}`)
      .join('\n');
  }

  agent(node: string): Agent {
    const agent = this.#agents.findLast((each) => each.node === node);
    if (agent === undefined) throw new Error(`${node} was not started`);
    return agent;
  }

  #app(node: string): App {
    const app = this.#apps.get(node);
    if (app === undefined) throw new Error(`${node} is not a server`);
    return app;
  }

  addressOf(node: string): Address {
    return node === balancerNode
      ? { host: '127.0.0.1', port: this.#balancer.port }
      : this.#app(node);
  }

  hookStarted(node: string, signal: AbortSignal): Promise<void> {
    return this.#app(node).hookStarted(signal);
  }

  writeRelease(release: Release): string {
    return writeRelease(this.#dir, release);
  }

  async inject({ type, nodes }: Fault): Promise<void> {
    for (const node of nodes) {
      if (type === 'kill-balancer') await this.#balancer.kill();
      else if (type === 'kill-app') await this.#app(node).kill();
      else {
        const { process } = this.agent(node);
        process.signal(type === 'kill-agent' ? 'SIGKILL' : 'SIGTERM');
        await process.exited;
      }
    }
  }

  async repair({ type, nodes }: Fault): Promise<void> {
    for (const node of nodes) {
      if (type === 'kill-balancer') await this.#balancer.start();
      else if (type === 'kill-app') this.#app(node).start();
      else await this.#startAgent(node);
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#agents, this.#balancer].map((each) => each.kill()));
    await Promise.all([...this.#apps.values()].map((app) => app.close()));
    rmSync(this.#dir, { recursive: true, force: true });
  }

  async #startAgent(node: string): Promise<void> {
    const app = this.#apps.get(node);
    const shop = app && {
      ...appTiming,
      dir: app.dir,
      port: app.port,
      after: app.hook,
      health: { http: `http://127.0.0.1:${app.port}/`, every: healthInterval },
    };
    const deploy = { use: '@tserf/handlers/deploy', with: { apps: { shop } } };
    const config = {
      data_dir: join(this.#dir, 'data'),
      operators: join(this.#dir, 'operators'),
      trust_domain: 'observed',
      retry_join: [...this.#settings.values()].map(
        ({ host, gossipPort }) => `${host}:${gossipPort}`,
      ),
      tags: app ? { role: 'web', http: `${app.port}` } : {},
      handlers: app ? [deploy] : [deploy, this.#balancer.plugin],
    };
    const file = join(this.#dir, `${node}.json`);
    writeFileSync(file, JSON.stringify(config));
    const flags = [`-config-file=${file}`, '-log-level=info'];
    this.#agents.push(await Agent.start(tserf, { node, ...this.#settings.get(node), flags }));
  }
}

export function createCaddy(dir: string): Balancer {
  const caddy = new Caddy(dir, caddyPaths.stable);
  return {
    get plugin() {
      return caddy.plugin({ [`http://${domain}`]: 'shop' });
    },
    get port() {
      return caddy.httpPort;
    },
    start: () => caddy.start(),
    kill: () => caddy.kill(),
  };
}
