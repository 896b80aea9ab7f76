import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Owners } from '@tserf/core';
import { expect } from 'vitest';
import { Agent, type CommandLine, tserf } from './agents.ts';
import { eventually } from './eventually.ts';
import { freePort } from './ports.ts';

/** Node names in the failover order of the handler. */
export const line = new Owners([...'abcd'].map((name) => ({ name })))
  .ownersOf('job')
  .map(({ name }) => name) as [string, string, string, string];

/** Agents with a `single` script that records each event as it starts. */
export class SingleCluster implements AsyncDisposable {
  readonly agents = new Map<string, Agent>();
  readonly #dir = mkdtempSync(join(tmpdir(), 'tserf-single-'));
  readonly #ports = new Map<string, number>();

  /** Each run as the node's name and the payload. */
  get runs(): { readonly node: string; readonly payload: string }[] {
    const file = join(this.#dir, 'runs');
    const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
    return lines.map((text) => ({ node: text.slice(0, 1), payload: text.slice(2) }));
  }

  get(node: string): Agent {
    return this.agents.get(node) ?? expect.unreachable(`${node} was never started`);
  }

  /** Writes a node's configuration. Without `entry`, it has no handler. */
  configure(node: string, entry?: object): void {
    const script = `read -r n; echo "$SERF_SELF_NAME $n" >>${this.#dir}/runs`;
    const handlers = entry && [{ name: 'job', script, on: 'user:job', single: true, ...entry }];
    const config = { data_dir: join(this.#dir, 'data'), handlers: handlers ?? [] };
    writeFileSync(join(this.#dir, `${node}.json`), JSON.stringify(config));
  }

  /** Starts a node at the port that it had before. The first one has no seed, as is common. */
  async start(node: string, flags: readonly string[] = [], by: CommandLine = tserf): Promise<void> {
    const gossipPort = this.#ports.get(node) ?? (await freePort());
    this.#ports.set(node, gossipPort);
    const [first = gossipPort] = this.#ports.values();
    const seed = first === gossipPort ? [] : [`-retry-join=127.0.0.1:${first}`];
    const own = [`-config-file=${join(this.#dir, `${node}.json`)}`, '-log-level=info', ...seed];
    this.agents.set(node, await Agent.start(by, { node, gossipPort, flags: [...own, ...flags] }));
  }

  async untilAllAreAlive(): Promise<void> {
    const alive = Object.fromEntries([...this.agents.keys()].map((node) => [node, 'alive']));
    for (const agent of this.agents.values())
      await eventually(async () => expect(await agent.statuses(tserf)).toEqual(alive), {
        withinMs: 30_000,
      });
  }

  async stop(node: string, signal: NodeJS.Signals): Promise<void> {
    const { process } = this.get(node);
    process.signal(signal);
    await process.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.agents.values()].map((agent) => agent.kill()));
    rmSync(this.#dir, { recursive: true });
  }
}
