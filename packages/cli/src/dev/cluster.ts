import { statSync } from 'node:fs';
import { parse, resolve, sep } from 'node:path';
import type { MemberRecord } from '@tserf/client';
import type { ClusterEvent, ProfileName } from '@tserf/core';
import { errorText, isFilePath, printable, within } from '@tserf/core/internal';
import { HOST } from './ports.js';

/** The configuration of one agent. */
export interface DevAgentSpec {
  readonly name: string;
  readonly gossipPort: number;
  readonly rpcPort: number;
  /** The dashboard's port. Only the first agent serves it. */
  readonly httpPort?: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly profile: ProfileName;
  /** Addresses of members to join; empty for the first agent. */
  readonly join: readonly string[];
}

interface DevAgent {
  /** Resolves when the agent has stopped, for any reason. */
  readonly closed: Promise<unknown>;
  members(): readonly MemberRecord[];
  leave(): Promise<void>;
  /** Stops the agent without leaving, which simulates a crash. */
  shutdown(): Promise<void>;
}

interface AgentListener {
  onEvent(event: ClusterEvent): void;
  /** Receives the plugin's log lines. */
  onLog(text: string): void;
}

export type StartDevAgent = (spec: DevAgentSpec, listener: AgentListener) => Promise<DevAgent>;

/** How often to poll the plugin file for changes. */
const POLL_MS = 300;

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
  /** The first agent's ports. The other agents use consecutive ports. */
  readonly gossipPort: number;
  readonly rpcPort: number;
  readonly httpPort: number;
  readonly profile: ProfileName;
}

/** The numbered agents that `tserf dev` runs. */
export class DevCluster {
  readonly nodes: readonly DevNode[];
  readonly #startAgent: StartDevAgent;
  readonly #listener: AgentListener & { onChange(): void };

  /** Calls `onChange` whenever an agent starts or stops. */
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
        // Two different roles, so that users can try out filters.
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

  /**
   * Starts all agents and joins them into a cluster. Rejects as soon as one fails to start, and
   * leaves the agents that already started running.
   */
  async startAll(): Promise<void> {
    // Start them sequentially, because each agent joins the earlier ones.
    for (const node of this.nodes) await this.#start(node);
  }

  /**
   * Crashes a running agent, or starts a stopped one. Does nothing while the agent is starting or
   * stopping.
   */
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

  /**
   * Makes all agents leave the cluster, and then shuts them down. Agents that don't leave in time
   * are shut down anyway.
   */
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
        // All agents see the same events, so report only those from the first running agent.
        onEvent: (event) => node === this.running[0] && onEvent(event),
        onLog: (text) => onLog(`${node.spec.name}: ${text}`),
      },
    );
    node.agent = agent;
    onChange();
    const onClosed = () => {
      node.agent = undefined;
      onChange();
    };
    agent.closed.then(onClosed, onClosed);
  }
}

/** The plugin that all agents run. */
export interface DevPlugin {
  readonly use: string;
  readonly options?: object | undefined;
  /** The path of an operators file, for trying signed commands. */
  readonly operators?: string | undefined;
}

/**
 * Starts agents in this process, each with its own engine thread and listening on loopback. They
 * reload the plugin when its file changes.
 */
export function startInProcess(plugin?: DevPlugin): StartDevAgent {
  const { use, options, operators } = plugin ?? {};
  return async (spec, { onEvent, onLog }) => {
    const { name: node, gossipPort, rpcPort, httpPort, tags, profile, join } = spec;
    const { handlerConfig, PluginError, startAgent } = await import('@tserf/agent');
    const name = handlerNameOf(use ?? '');
    // The uptime plugin responds to queries, so the dashboard has some queries to suggest.
    const uptime =
      name === 'uptime' ? [] : [handlerConfig({ name: 'uptime', use: '@tserf/handlers/uptime' })];
    const handlers = (file: string | undefined) =>
      file === undefined ? uptime : [handlerConfig({ name, use: file, with: options }), ...uptime];
    const isPluginLine = (text: string) =>
      text.startsWith(`agent: ${name}: `) || text.includes(`plugin '${name}'`);
    let loaded = withVersion(use) ?? use;
    const agent = await startAgent(
      {
        node,
        tags,
        profile,
        handlers: handlers(loaded),
        // The next run may have fewer agents, and must not report this run's agents as missing.
        isEphemeral: true,
        startupGraceMs: 0,
        ...(operators && { operators, trustDomain: 'dev', auditsToSyslog: false }),
        bind: { host: HOST, port: gossipPort },
        rpcAddr: `${HOST}:${rpcPort}`,
        httpAddr: httpPort === undefined ? '' : `${HOST}:${httpPort}`,
      },
      {
        httpApp: async (host) => (await import('@tserf/dashboard')).startDashboard(host),
        onLog({ level, text }) {
          if (level !== 'DEBUG' && isPluginLine(text)) onLog(text.replace('agent: ', ''));
        },
      },
    ).catch((error: unknown) => {
      if (!(error instanceof PluginError) || !error.problems.some(({ path }) => path)) throw error;
      const message = `invalid options for ${use} (set them with -with): ${error.message}`;
      throw new Error(message, { cause: error });
    });
    agent.subscribe(onEvent);
    // Poll instead of using `watchFile`, which would miss a change made between loading the file
    // and its first poll.
    const watching = setInterval(() => {
      const file = withVersion(use);
      if (file === undefined || file === loaded) return;
      loaded = file;
      agent.reload({ ...agent.config, handlers: handlers(file) }).then(
        () => onLog(`loaded ${use}`),
        (error) => onLog(printable(errorText(error))),
      );
    }, POLL_MS);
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

/** Returns the file's name, or for `greeter/index.js` and `greeter/src/index.js`, `greeter`. */
function handlerNameOf(use: string): string {
  const { dir, name } = parse(use);
  if (name !== 'index' || !isFilePath(use)) return name;
  const parents = resolve(dir).split(sep);
  return parents.findLast((each) => !['src', 'dist'].includes(each)) || name;
}

/**
 * Appends the modification time to a plugin's path. Returns undefined for a package, or while an
 * editor is replacing the file.
 */
function withVersion(use = ''): string | undefined {
  try {
    return isFilePath(use) ? `${use}?${statSync(use).mtimeMs}` : undefined;
  } catch {
    return undefined;
  }
}
