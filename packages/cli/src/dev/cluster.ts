import { join } from 'node:path';
import type { MemberRecord } from '@tserf/client';
import { pause } from '@tserf/core/internal';
import { HOST } from './ports.js';
import type { AgentSpec } from './protocol.js';

interface DevAgent {
  /** Resolves once the agent has joined. If it rejects, the agent stops. */
  readonly started: Promise<void>;
  /** Resolves when the agent has stopped, for any reason. */
  readonly closed: Promise<unknown>;
  members(): readonly MemberRecord[];
  /** After a `shutdown`, the other members see a crash. */
  stop(how: 'leave' | 'shutdown'): Promise<void>;
}

interface AgentListener {
  /** Receives what all agents report alike: events, and notes about the configuration. */
  onLine(what: string, details: string): void;
  /** Receives the handlers' log lines. */
  onLog(text: string): void;
}

interface ClusterListener extends AgentListener {
  /** Called when an agent has stopped on its own, for example after `tserf leave`. */
  onExit(node: DevNode): void;
}

/** `join` has the addresses of members, and is empty for the first agent. */
export type StartDevAgent = (
  spec: AgentSpec,
  join: readonly string[],
  listener: AgentListener,
) => DevAgent;

/** One of the agents of `tserf dev`. */
export interface DevNode {
  readonly spec: AgentSpec;
  /** A `broken` agent has failed to start, and is tried again by the next restart. */
  state: 'stopped' | 'starting' | 'running' | 'stopping' | 'broken';
}

/** The ports are those of the first agent. The other agents use consecutive ports. */
export interface DevOptions extends Omit<AgentSpec, 'name' | 'tags' | 'home'> {
  readonly count: number;
  readonly httpPort: number;
}

/** The numbered agents that `tserf dev` runs. Changes take effect one at a time, in order. */
export class DevCluster {
  readonly nodes: readonly DevNode[];
  /** In the order in which they were started. */
  readonly #agents = new Map<DevNode, DevAgent>();
  readonly #startAgent: StartDevAgent;
  readonly #listener: ClusterListener;
  #lastChange: Promise<unknown> = Promise.resolve();
  #queuedRestart: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: DevOptions, startAgent: StartDevAgent, listener: ClusterListener) {
    const { count, gossipPort, rpcPort, httpPort, profile, source, dir } = options;
    this.#startAgent = startAgent;
    this.#listener = listener;
    this.nodes = Array.from({ length: count }, (_, index) => {
      const name = `dev-${index + 1}`;
      const ports = { gossipPort: gossipPort + index, rpcPort: rpcPort + index };
      // Two different roles, so that users can try out filters.
      const tags = { role: index % 3 === 2 ? 'db' : 'web' };
      const spec = { name, ...ports, tags, profile, source, dir, home: join(dir, name) };
      return { spec: index === 0 ? { ...spec, httpPort } : spec, state: 'stopped' };
    });
  }

  get running(): readonly DevNode[] {
    return this.nodes.filter(({ state }) => state === 'running');
  }

  /** The members as the oldest agent sees them. */
  get members(): readonly MemberRecord[] {
    const [oldest] = this.#agents.values();
    return oldest?.members() ?? [];
  }

  /** Starts all agents and joins them. If one fails, those that have started keep running. */
  start(): Promise<void> {
    return this.#change(() => this.#startAll(this.nodes));
  }

  /** Restarts all agents, except those that the user has stopped. */
  restart(): Promise<void> {
    this.#queuedRestart ??= this.#change(async () => {
      this.#queuedRestart = undefined;
      const nodes = this.nodes.filter(({ state }) => state !== 'stopped');
      await Promise.all(nodes.map((node) => this.#stop(node, 'shutdown')));
      await this.#startAll(nodes);
    });
    return this.#queuedRestart;
  }

  /** Crashes a running agent, or starts a stopped one. */
  toggle(node: DevNode): Promise<void> {
    return this.#change(() => {
      const isRunning = node.state === 'running';
      this.#listener.onLine('note', `${node.spec.name} is ${isRunning ? 'crashing' : 'starting'}`);
      return isRunning ? this.#stop(node, 'shutdown') : this.#start(node);
    });
  }

  /** Makes all agents leave, without waiting for a change that is in progress. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.nodes.map((node) => this.#stop(node, 'leave')));
  }

  #change(work: () => Promise<void>): Promise<void> {
    const change = this.#lastChange.then(work, work);
    this.#lastChange = change;
    return change;
  }

  /** The first agent starts alone, so that the others can join it, and an error appears once. */
  async #startAll(nodes: readonly DevNode[]): Promise<void> {
    for (const group of [nodes.slice(0, 1), nodes.slice(1)]) {
      const results = await Promise.allSettled(group.map((node) => this.#start(node)));
      const failure = results.find((result) => result.status === 'rejected');
      if (failure === undefined) continue;
      for (const node of nodes) if (node.state === 'stopped') node.state = 'broken';
      throw failure.reason;
    }
  }

  async #start(node: DevNode): Promise<void> {
    if (this.#isClosed) return;
    const { onLine, onLog, onExit } = this.#listener;
    const addresses = this.running.slice(0, 3).map(({ spec }) => `${HOST}:${spec.gossipPort}`);
    const agent = this.#startAgent(node.spec, addresses, {
      onLine: (what, details) => {
        const [oldest] = this.#agents.keys();
        if (node === oldest) onLine(what, details);
      },
      onLog: (text) => onLog(`${node.spec.name}: ${text}`),
    });
    node.state = 'starting';
    this.#agents.set(node, agent);
    void agent.closed.then(() => {
      const wasRunning = node.state === 'running';
      node.state = 'stopped';
      this.#agents.delete(node);
      if (wasRunning) onExit(node);
    });
    try {
      await agent.started;
      await this.#untilListed(node);
      if (node.state === 'starting') node.state = 'running';
    } catch (error) {
      await this.#stop(node, 'shutdown');
      node.state = 'broken';
      if (!this.#isClosed) throw error;
    }
  }

  /** Waits briefly for `members` to show an agent that has joined. */
  async #untilListed({ spec }: DevNode): Promise<void> {
    const isIt = ({ name, status }: MemberRecord) => name === spec.name && status === 'alive';
    for (let tries = 0; tries < 60 && !this.members.some(isIt); tries += 1) await pause(50);
  }

  async #stop(node: DevNode, how: 'leave' | 'shutdown'): Promise<void> {
    const agent = this.#agents.get(node);
    if (agent === undefined) return;
    node.state = 'stopping';
    await agent.stop(how);
  }
}
