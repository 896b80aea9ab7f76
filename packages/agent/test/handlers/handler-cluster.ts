import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Tags } from '@tserf/core';
import { vi } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { handlerSchema } from '../../src/handlers/handler-schema.js';
import type { Agent } from '../../src/main/services.js';
import { startAgent } from '../../src/main/start-agent.js';
import { eventually } from '../running.js';

/** A cluster of agents with handlers, plus a directory for their scripts' output. */
export class HandlerCluster implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), 'tserf-cluster-'));
  readonly log: string[] = [];
  readonly #agents = new Map<string, Agent>();

  /** Starts an agent with these entries of `handlers:` and joins it to the others. */
  async start(
    node: string,
    handlers: readonly unknown[] = [],
    { tags = {}, replay = false }: { readonly tags?: Tags; readonly replay?: boolean } = {},
  ): Promise<Agent> {
    const agent = await startAgent(
      {
        node,
        tags,
        bind: { host: '127.0.0.1', port: 0 },
        rpcAddr: '127.0.0.1:0',
        profile: 'local',
        dataDir: join(this.dir, 'data'),
        handlers: this.#configs(handlers),
      },
      { onLog: ({ level, text }) => this.log.push(`${node} [${level}] ${text}`) },
    );
    const [other] = this.#agents.values();
    this.#agents.set(node, agent);
    if (other !== undefined) {
      const address = `127.0.0.1:${other.bindAddress.port}`;
      // Retry the join, because this profile's one-second connection timeout can be too short on a
      // busy machine.
      await vi.waitFor(() => agent.join([address], { replay }));
    }
    return agent;
  }

  async reload(node: string, handlers: readonly unknown[]): Promise<void> {
    const agent = this.#agents.get(node);
    await agent?.reload({ ...agent.config, handlers: this.#configs(handlers) });
  }

  #configs(handlers: readonly unknown[]) {
    return handlers.map((entry) => handlerConfig(handlerSchema.parse(entry), this.dir));
  }

  async stop(node: string): Promise<void> {
    await this.#agents.get(node)?.shutdown();
    this.#agents.delete(node);
  }

  /** Resolves once every agent sees the running agents, and no others, as alive. */
  async untilAllAgree(): Promise<void> {
    const names = [...this.#agents.keys()].sort().join();
    const seenBy = (agent: Agent) =>
      agent
        .members()
        .filter(({ status }) => status === 'alive')
        .map(({ name }) => name)
        .sort()
        .join();
    await eventually(() => [...this.#agents.values()].every((agent) => seenBy(agent) === names));
  }

  /** Returns the lines of a file that the scripts write to. */
  lines(file = 'written'): string[] {
    try {
      return readFileSync(join(this.dir, file), 'utf8').split('\n').slice(0, -1);
    } catch {
      return [];
    }
  }

  async untilLines(count: number, file?: string): Promise<void> {
    await eventually(
      () => this.lines(file).length >= count,
      () => `${count} lines in ${this.lines(file)}\n${this.log.join('\n')}`,
    );
  }

  async untilLogged(text: string): Promise<void> {
    await eventually(
      () => this.log.some((line) => line.includes(text)),
      () => `${text} in ${this.log.join('\n')}`,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#agents.values()].map((agent) => agent.shutdown()));
    rmSync(this.dir, { recursive: true });
  }
}
