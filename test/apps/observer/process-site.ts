import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Agent, type AgentSettings, tserf } from '../../harness/agents.ts';
import { Haproxy } from '../../harness/haproxy.ts';
import { freePort } from '../../harness/ports.ts';
import { App } from './app.ts';
import { untilAllAlive } from './cli.ts';
import type { Episode, Fault } from './episode.ts';
import { type Address, createOperator, type Site, writeRelease } from './site.ts';
import { appTiming, healthInterval } from './timing.ts';

/**
 * The processes of HAProxy and its servers. Each node has its own loopback address, so an app
 * that listens only on 127.0.0.1 passes its health check, but is out of the balancer's reach.
 */
export class ProcessSite implements Site {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-observed-'));
  readonly identity = join(this.#dir, 'ada');
  readonly deployIdentity = this.identity;
  readonly servers = ['web-1', 'web-2', 'web-3'];
  readonly balancer = 'balancer';
  readonly #haproxy = new Haproxy(this.#dir);
  readonly #apps = new Map<string, App>();
  readonly #settings = new Map<string, AgentSettings>();
  /** Includes the agents that have exited, for their logs. */
  readonly #agents: Agent[] = [];

  async start(): Promise<void> {
    writeFileSync(join(this.#dir, 'operators'), await createOperator(this.identity));
    const nodes = [this.balancer, ...this.servers];
    for (const [index, node] of nodes.entries()) {
      const host = `127.0.0.${10 + index}`;
      this.#settings.set(node, {
        node,
        host,
        gossipPort: await freePort(),
        rpcPort: await freePort(),
      });
      if (node !== this.balancer)
        this.#apps.set(node, await App.create(node, host, join(this.#dir, `shop-${node}`)));
    }
    await this.#haproxy.start();
    for (const node of nodes) await this.#startAgent(node);
    await untilAllAlive(this.runningAgents);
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

  get entrance(): Address {
    return { host: '127.0.0.1', port: this.#haproxy.port };
  }

  addressesOf(node: string): Address[] {
    return [this.#app(node)];
  }

  hookStarted(node: string, signal: AbortSignal): Promise<void> {
    return this.#app(node).hookStarted(signal);
  }

  async prepare({ command, revokesKey }: Episode): Promise<string[]> {
    if (revokesKey) throw new Error('a revocation needs servers with systemd');
    return command?.type === 'deploy' ? [writeRelease(this.#dir, command)] : [];
  }

  async inject({ type, nodes }: Fault): Promise<void> {
    for (const node of nodes) {
      if (type === 'kill-balancer') await this.#haproxy.kill();
      else if (type === 'kill-app') await this.#app(node).kill();
      else if (type === 'kill-agent' || type === 'stop-agent') {
        const { process } = this.agent(node);
        process.signal(type === 'kill-agent' ? 'SIGKILL' : 'SIGTERM');
        await process.exited;
      } else throw new Error(`${type} needs servers with systemd`);
    }
  }

  async repair({ type, nodes }: Fault): Promise<void> {
    for (const node of nodes) {
      if (type === 'kill-balancer') await this.#haproxy.start();
      else if (type === 'kill-app') this.#app(node).start();
      else await this.#startAgent(node);
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#agents, this.#haproxy].map((each) => each.kill()));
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
      handlers: app ? [deploy] : [deploy, this.#haproxy.plugin],
    };
    const file = join(this.#dir, `${node}.json`);
    writeFileSync(file, JSON.stringify(config));
    const flags = [`-config-file=${file}`, '-log-level=info'];
    this.#agents.push(await Agent.start(tserf, { node, ...this.#settings.get(node), flags }));
  }
}
