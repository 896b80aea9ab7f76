import { statSync } from 'node:fs';
import { parse } from 'node:path';
import type { MemberRecord } from '@tserf/client';
import type { ClusterEvent, ProfileName } from '@tserf/core';
import { errorText, isFilePath, printable, within } from '@tserf/core/internal';
import { HOST } from './ports.js';

/** The configuration of one agent. */
export interface DevAgentSpec {
  readonly name: string;
  readonly gossipPort: number;
  readonly rpcPort: number;
  /** Of the dashboard, which only the first agent serves. */
  readonly httpPort?: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly profile: ProfileName;
  /** Addresses of members to join; empty for the first agent. */
  readonly join: readonly string[];
}

interface DevAgent {
  /** Resolves when the agent has ended for any reason. */
  readonly closed: Promise<unknown>;
  members(): readonly MemberRecord[];
  leave(): Promise<void>;
  /** Ends the agent without a leave, like a crash. */
  shutdown(): Promise<void>;
}

interface AgentListener {
  onEvent(event: ClusterEvent): void;
  /** Gets the log lines of the plugin. */
  onLog(text: string): void;
}

export type StartDevAgent = (spec: DevAgentSpec, listener: AgentListener) => Promise<DevAgent>;

/** How often the file of the plugin is checked. */
const CHANGE_MS = 300;

/** How long the agents may take to leave before they are shut down. */
const LEAVE_MS = 4_000;

/** One of the agents in this process. */
export interface DevNode {
  readonly spec: Omit<DevAgentSpec, 'join'>;
  agent?: DevAgent | undefined;
  /** The agent is starting or stopping. */
  isBusy?: boolean;
}

export interface DevOptions {
  readonly count: number;
  /** The ports of the first agent. The others use the next ones. */
  readonly gossipPort: number;
  readonly rpcPort: number;
  readonly httpPort: number;
  readonly profile: ProfileName;
}

/** The agents of `tserf dev`, each with a number. */
export class DevCluster {
  readonly nodes: readonly DevNode[];
  readonly #startAgent: StartDevAgent;
  readonly #listener: AgentListener & { onChange(): void };

  /** Calls `onChange` when an agent has started or ended. */
  constructor(
    { count, gossipPort, rpcPort, httpPort, profile }: DevOptions,
    startAgent: StartDevAgent,
    listener: AgentListener & { onChange(): void },
  ) {
    this.#startAgent = startAgent;
    this.#listener = listener;
    this.nodes = Array.from({ length: count }, (_, index) => ({
      spec: {
        name: `dev-${index + 1}`,
        profile,
        gossipPort: gossipPort + index,
        rpcPort: rpcPort + index,
        ...(index === 0 && { httpPort }),
        // Two roles, to try filters on.
        tags: { role: index % 3 === 2 ? 'db' : 'web' },
      },
    }));
  }

  get running(): readonly DevNode[] {
    return this.nodes.filter(({ agent }) => agent !== undefined);
  }

  /** The members as the first running agent sees them. */
  get members(): readonly MemberRecord[] {
    return this.running[0]?.agent?.members() ?? [];
  }

  /** Starts and joins all agents. Rejects at the first agent that cannot start; those before it keep running. */
  async startAll(): Promise<void> {
    // In order, because each agent joins those before it.
    for (const node of this.nodes) await this.#start(node);
  }

  /** Crashes a running agent, or starts one that does not run. Does nothing while the agent is starting or stopping. */
  async toggle(node: DevNode): Promise<void> {
    if (node.isBusy) return;
    node.isBusy = true;
    try {
      if (node.agent === undefined) await this.#start(node);
      else await node.agent.shutdown();
    } finally {
      node.isBusy = false;
    }
  }

  /** Makes all agents leave, and ends them after a timeout in any case. */
  async stopAll(): Promise<void> {
    const agents = this.running.flatMap(({ agent }) => agent ?? []);
    const leaving = Promise.allSettled(agents.map((agent) => agent.leave()));
    await within(LEAVE_MS, leaving, undefined);
    await Promise.allSettled(agents.map((agent) => agent.shutdown()));
  }

  async #start(node: DevNode): Promise<void> {
    const { onEvent, onLog, onChange } = this.#listener;
    const join = this.running.slice(0, 3).map(({ spec }) => `${HOST}:${spec.gossipPort}`);
    const agent = await this.#startAgent(
      { ...node.spec, join },
      {
        // All agents get the same events.
        onEvent: (event) => node === this.running[0] && onEvent(event),
        onLog: (text) => onLog(`${node.spec.name}: ${text}`),
      },
    );
    node.agent = agent;
    onChange();
    const onEnd = () => {
      node.agent = undefined;
      onChange();
    };
    agent.closed.then(onEnd, onEnd);
  }
}

/**
 * Starts agents in this process. Their engines have threads of their own, and their ports are on loopback. All of them use the plugin
 * `use`, if given, and load its file again when it changes.
 */
export function startInProcess(use: string | undefined): StartDevAgent {
  return async (spec, { onEvent, onLog }) => {
    const { name: node, gossipPort, rpcPort, httpPort, tags, profile, join } = spec;
    const { handlerConfig, startAgent } = await import('@tserf/agent');
    const name = parse(use ?? '').name;
    // It answers queries, so the dashboard has some to suggest.
    const uptime =
      name === 'uptime' ? [] : [handlerConfig({ name: 'uptime', use: '@tserf/handlers/uptime' })];
    const handlers = (file: string | undefined) =>
      file === undefined ? uptime : [handlerConfig({ name, use: file }), ...uptime];
    const isOfPlugin = (text: string) =>
      text.startsWith(`agent: ${name}: `) || text.includes(`plugin '${name}'`);
    let loaded = withVersion(use) ?? use;
    const agent = await startAgent(
      {
        node,
        tags,
        profile,
        handlers: handlers(loaded),
        // The next run may have fewer agents, and must not miss those of this one.
        isEphemeral: true,
        startupGraceMs: 0,
        bind: { host: HOST, port: gossipPort },
        rpcAddr: `${HOST}:${rpcPort}`,
        httpAddr: httpPort === undefined ? '' : `${HOST}:${httpPort}`,
      },
      {
        httpApp: async (host) => (await import('@tserf/dashboard')).startDashboard(host),
        onLog({ level, text }) {
          if (level !== 'DEBUG' && isOfPlugin(text)) onLog(text.replace('agent: ', ''));
        },
      },
    );
    agent.subscribe(onEvent);
    // Not `watchFile`: it misses a change between the loading and its own first look.
    const watching = setInterval(() => {
      const file = withVersion(use);
      if (file === undefined || file === loaded) return;
      loaded = file;
      agent.reload({ ...agent.config, handlers: handlers(file) }).then(
        () => onLog(`loaded ${use}`),
        (error) => onLog(printable(errorText(error))),
      );
    }, CHANGE_MS);
    void agent.closed.finally(() => clearInterval(watching));
    try {
      if (join.length > 0) await agent.join(join, { replay: false });
    } catch (error) {
      await agent.shutdown();
      throw error;
    }
    return agent;
  };
}

/** The file of a plugin with the time of its last change. Undefined for a package, and while an editor replaces the file. */
function withVersion(use = ''): string | undefined {
  try {
    return isFilePath(use) ? `${use}?${statSync(use).mtimeMs}` : undefined;
  } catch {
    return undefined;
  }
}
