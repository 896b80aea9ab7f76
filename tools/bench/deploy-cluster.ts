import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { kind } from '../../packages/handlers/src/deploy/protocol.ts';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { run } from '../../test/harness/processes.ts';

/** Polling shares two cores with the deploy, so a 20ms interval would slow it down by seconds. */
const pollIntervalMs = 200;

export interface Cost {
  readonly seconds: number;
  /** Total loopback traffic during the run, including headers. */
  readonly megabytes: number;
}

/** The systemd unit and the image set this. */
export const serviceEnvironment = { MALLOC_ARENA_MAX: '1' };

/** Typical agents: they encrypt, deploy the `shop` app, configure Caddy and run an uptime check. */
export class DeployCluster implements AsyncDisposable {
  readonly agents: readonly Agent[];
  readonly #line: CommandLine;

  static async start(line: CommandLine, dir: string, size: number): Promise<DeployCluster> {
    const agents: Agent[] = [];
    const key = randomBytes(32).toString('base64');
    const checked = createServer((_, response) => response.end());
    await once(checked.listen(0, '127.0.0.1').unref(), 'listening');
    const checkUrl = `http://127.0.0.1:${(checked.address() as AddressInfo).port}/`;
    for (let index = 1; index <= size; index += 1) {
      const node = `bench-${index}`;
      mkdirSync(join(dir, node), { recursive: true });
      const config = join(dir, `${node}.json`);
      const apps = { shop: { dir: join(dir, node, 'shop') } };
      // A site for the app would make each deploy wait for Caddy to confirm it.
      const sites = { 'blog.localhost': 'blog' };
      const settings = {
        data_dir: join(dir, node),
        encrypt_key: key,
        retry_join: agents.slice(0, 1).map(({ gossip }) => gossip),
        handlers: [
          { use: '@tserf/handlers/deploy', with: { apps, unsigned: true } },
          // Caddy itself isn't running, because it would only take CPU time from the agents.
          {
            use: '@tserf/handlers/caddy',
            with: { sites, dir: join(dir, node, 'sites'), reload: 'true' },
          },
          { use: '@tserf/handlers/uptime', with: { checks: { web: checkUrl } } },
        ],
      };
      writeFileSync(config, JSON.stringify(settings));
      // As in production, each member has its own address and doesn't log every request.
      const flags = [`-config-file=${config}`, '-log-level=info'];
      const host = `127.0.0.${index}`;
      agents.push(await Agent.start(line, { node, host, flags, environment: serviceEnvironment }));
    }
    const cluster = new DeployCluster(line, agents);
    while ((await cluster.#first.members()).length < size) await sleep(100);
    await sleep(5_000);
    return cluster;
  }

  private constructor(line: CommandLine, agents: readonly Agent[]) {
    this.#line = line;
    this.agents = agents;
  }

  /** Updates all nodes in parallel, to be comparable with rsync. */
  deploy(version: string, source: string): Promise<Cost> {
    const { command, before } = this.#line;
    const flags = ['-canary=0', '-batch=100%', '-allow-downtime', `-rpc-addr=${this.#first.rpc}`];
    return costOf(command, [...before, 'deploy', 'shop', version, source, ...flags]);
  }

  /**
   * Polls the coordinator's plugin until `end` settles, and resolves to the highest latency in
   * milliseconds.
   */
  async peakLatency(end: Promise<unknown>): Promise<number> {
    await using client = await Client.connect({ address: this.#first.rpc });
    let isOver = false;
    const stop = () => {
      isOver = true;
    };
    end.then(stop, stop);
    let slowestMs = 0;
    while (!isOver) {
      const fromMs = performance.now();
      await client.call(kind.protocol.requests.signing, { resource: 'shop' });
      slowestMs = Math.max(slowestMs, performance.now() - fromMs);
      await sleep(pollIntervalMs);
    }
    await end;
    return slowestMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.agents.map((agent) => agent.kill()));
  }

  get #first(): Agent {
    return this.agents[0] as Agent;
  }
}

/**
 * Measures a command that must succeed. Syncs the disk first, so that earlier writes don't count
 * against it.
 */
export async function costOf(command: string, args: readonly string[]): Promise<Cost> {
  await run('sync', []);
  const fromBytes = loopbackBytes();
  const fromMs = performance.now();
  const { code, stdout, stderr } = await run(command, args);
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} failed: ${stdout}${stderr}`);
  return {
    seconds: (performance.now() - fromMs) / 1_000,
    megabytes: (loopbackBytes() - fromBytes) / 1e6,
  };
}

function loopbackBytes(): number {
  return Number(/^\s*lo:\s*(\d+)/m.exec(readFileSync('/proc/net/dev', 'utf8'))?.[1]);
}
