import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type AskOptions,
  Client,
  type DeclaredRequest,
  type HandlerRecord,
  type InputOf,
  type OneWayQuery,
  type OutputOf,
  type Reply,
  type RequestOptions,
  type TwoWayQuery,
} from '@tserf/client';
import type { Cluster, Requests, SerfMember, Tags } from '@tserf/core';
import { byCodePoint, joinHostPort, withDeclarations } from '@tserf/core/internal';
import type { TestNetwork } from '@tserf/core/testing';
import type { AuditRecord } from '@tserf/signing';
import { type ServiceStatus, servicesQuery } from '../health/protocol.js';
import type { AgentConfig } from '../main/config/agent-config.js';
import { resolveConfig } from '../main/config/resolve-config.js';
import { startAgent } from '../main/start-agent.js';
import type { Agent } from '../node/agent.js';
import type { TimelineEntry } from '../node/timeline.js';
import { readAuditLog, type Signing, signedCommandOf, type TestOperator } from './test-operator.js';
import { waitFor } from './wait-for.js';

/** The cluster's own default is too short for a test machine that is busy. */
const askTimeoutMs = 15_000;

/** The parts that the cluster provides to each node. */
export interface NodeParts {
  readonly name: string;
  readonly dir: string;
  readonly tags: Tags;
  /** The entry of `handlers:`; undefined for a node without the plugin. */
  readonly entry: object | undefined;
  /** Additional keys for the configuration file. */
  readonly settings: Readonly<Record<string, unknown>> & { readonly rpc_auth: string };
  readonly network: TestNetwork;
}

interface Running {
  readonly agent: Agent<AgentConfig>;
  readonly client: Client;
}

const host = '127.0.0.1';

/**
 * A real agent in a `TestCluster`. While it is stopped, only `name`, `dir`, `log`, `auditLog` and
 * `start` can be used.
 */
export class TestNode {
  readonly name: string;
  /**
   * A directory for the test's own files. It survives restarts, and is removed with the cluster.
   */
  readonly dir: string;
  /** The agent's whole log, as `WARN agent: backup: text`. */
  readonly log: string[] = [];
  readonly #parts: NodeParts;
  /** Holds the configuration file, the data directory and the audit log. */
  readonly #agentDir: string;
  #entry: object | undefined;
  /**
   * The system picks the port at the first start. It is then reused, because members expect a node
   * to return on the same address.
   */
  #gossipPort = 0;
  #running: Running | undefined;
  readonly #requests = withDeclarations({
    request: async (...args) => this.#current.agent.peers.request(...args),
    requestStream: (...args) => this.#current.agent.peers.requestStream(...args),
    onRequest: (...args) => this.#current.agent.peers.onRequest(...args),
    offRequest: (name) => this.#current.agent.peers.offRequest(name),
  });

  constructor(parts: NodeParts) {
    this.name = parts.name;
    this.dir = parts.dir;
    this.#parts = parts;
    this.#entry = parts.entry;
    this.#agentDir = join(parts.dir, '.agent');
    mkdirSync(this.#agentDir, { recursive: true });
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** An RPC client with all permissions. */
  get client(): Client {
    return this.#current.client;
  }

  /** This node as the others see it, with its current tags. */
  get member(): SerfMember {
    return this.#current.agent.local;
  }

  /** All members that this node knows, of any status. */
  get members(): readonly SerfMember[] {
    return this.#current.agent.members();
  }

  /** The state, problem, counters and gauges of the plugin, as `tserf handlers` shows them. */
  get handler(): HandlerRecord {
    const [record] = this.#current.agent.handlers();
    if (record === undefined) throw new Error(`the node '${this.name}' doesn't run the plugin`);
    return record;
  }

  /** The timeline entries that this node's plugins have added since it started, oldest first. */
  get timeline(): readonly TimelineEntry[] {
    return this.#current.agent.timeline.recent();
  }

  /** The audit records of signed commands on this node, oldest first. */
  get auditLog(): readonly AuditRecord[] {
    return readAuditLog(this.#auditFile);
  }

  /** The services that this node's plugins report. */
  async services(): Promise<readonly ServiceStatus[]> {
    const [reply] = await this.ask(servicesQuery, {}, { nodes: [this.name] });
    if (reply?.status !== 'ok') throw new Error(reply?.message ?? 'the agent did not reply');
    return reply.output;
  }

  /**
   * Sends a declared request to this node's plugin.
   *
   * @throws {CallError} If the plugin is missing, rejects the request or fails.
   */
  async call<Request extends DeclaredRequest>(
    request: Request,
    input: InputOf<Request>,
    options: RequestOptions & Signing = {},
  ): Promise<OutputOf<Request>> {
    const signedCommand = await signedCommandOf(request, input, options);
    return this.client.call(request, input, { ...options, signedCommand });
  }

  /**
   * Sends a declared query through this node to `nodes`, or by default to all members. Resolves to
   * the replies, sorted by member, once all have arrived or after `timeoutMs` (15 s by default).
   */
  async ask<Query extends TwoWayQuery>(
    query: Query,
    input: InputOf<Query>,
    options: AskOptions & Signing = {},
  ): Promise<Reply<OutputOf<Query>>[]> {
    const signedCommand = await signedCommandOf(query, input, options);
    const replies: Reply<OutputOf<Query>>[] = [];
    const { timeoutMs = askTimeoutMs } = options;
    for await (const reply of this.client.ask(query, input, {
      ...options,
      timeoutMs,
      signedCommand,
    }))
      replies.push(reply);
    return replies.sort((a, b) => byCodePoint(a.from, b.from));
  }

  /** Sends a request from this node to a member's responder, as `context.request` does. */
  readonly request: Requests['request'] = this.#requests.request;

  /** Like `request`, for a responder that returns an async iterable. */
  readonly requestStream: Requests['requestStream'] = this.#requests.requestStream;

  /** The owner of a key, as this node sees it. */
  readonly ownerOf: Cluster['ownerOf'] = (...args) => this.#current.agent.peers.ownerOf(...args);

  /** Sends a one-way query through this node. Resolves once it has been sent. */
  async tell<Query extends OneWayQuery>(
    query: Query,
    input: InputOf<Query>,
    options: Omit<AskOptions, 'timeoutMs'> & Signing = {},
  ): Promise<void> {
    const signedCommand = await signedCommandOf(query, input, options);
    await this.client.tell(query, input, { ...options, signedCommand });
  }

  /**
   * Returns environment variables that make a command connect to this node and sign as `signer`.
   * They also hide the current user's SSH keys from the command. Commands sign with `ssh-keygen`,
   * as they do outside of tests.
   *
   * @example
   * ```ts
   * const { code, stdout } = await invokeCommand(command, ['db'], { env: node.env(ada) });
   * ```
   */
  env(signer?: TestOperator): Record<string, string> {
    return {
      PATH: process.env['PATH'] ?? '',
      HOME: this.#agentDir,
      TSERF_RPC_ADDR: rpcAddressOf(this.#current.agent),
      TSERF_RPC_AUTH: this.#parts.settings.rpc_auth,
      ...(signer && { TSERF_IDENTITY: signer.writeKey(this.#agentDir) }),
    };
  }

  /**
   * Changes the plugin's `with:` options and reloads the agent. If the plugin restarts, this
   * resolves once its `setup` has run.
   *
   * @throws {ConfigError} If the plugin rejects the options.
   */
  async reconfigure(options: unknown): Promise<void> {
    const { agent } = this.#current;
    if (this.#entry === undefined)
      throw new Error(`the node '${this.name}' doesn't run the plugin`);
    const entry = { ...this.#entry, with: options };
    await agent.reload(await this.#configWith(entry));
    this.#entry = entry;
    await this.#awaitSetup(agent);
  }

  /**
   * Starts a stopped node with its old data. Resolves when the plugin's `setup` has run, and the
   * running nodes and this one list each other as alive.
   *
   * @throws {ConfigError} If an agent would refuse the configuration.
   * @throws {Error} If `setup` fails.
   */
  async start(): Promise<void> {
    if (this.isRunning) throw new Error(`the node '${this.name}' is already running`);
    const { network } = this.#parts;
    const agent = await startAgent(await this.#configWith(this.#entry), {
      // The agent takes only the network's hook from these.
      ...network.options({ node: this.name }, () => this.stop()),
      onLog: ({ level, text }) => void this.log.push(`${level} ${text}`),
    });
    try {
      this.#gossipPort = agent.bindAddress.port;
      await this.#awaitSetup(agent);
      await agent.online;
      await network.agreement();
      const authKey = this.#parts.settings.rpc_auth;
      const client = await Client.connect({ address: rpcAddressOf(agent), authKey });
      this.#running = { agent, client };
    } catch (error) {
      await agent.shutdown();
      throw error;
    }
  }

  /**
   * Leaves the cluster gracefully and stops. With `isTemporary`, the other members treat it as a
   * shutdown and expect the node back.
   */
  async leave(options?: { readonly isTemporary?: boolean }): Promise<void> {
    await this.#current.agent.leave(options);
    await this.stop();
  }

  /**
   * Stops without leaving, so the other members declare this node failed after a few seconds. The
   * plugin's `stop` runs. Idempotent.
   */
  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    await running?.client.close();
    await running?.agent.shutdown();
  }

  get #current(): Running {
    if (this.#running === undefined) throw new Error(`the node '${this.name}' is stopped`);
    return this.#running;
  }

  get #auditFile(): string {
    return join(this.#agentDir, 'audit.jsonl');
  }

  /**
   * Builds the configuration from a real file, so that tests get the same validation and defaults
   * as operators.
   */
  async #configWith(entry: object | undefined): Promise<AgentConfig> {
    const { tags, settings } = this.#parts;
    const { handlers = [] } = settings as { readonly handlers?: readonly object[] };
    const content = {
      ...settings,
      node_name: this.name,
      tags,
      rpc_addr: `${host}:0`,
      data_dir: join(this.#agentDir, 'data'),
      audit_log: settings['operators'] === undefined ? undefined : this.#auditFile,
      handlers: entry === undefined ? handlers : [entry, ...handlers],
    };
    const file = join(this.#agentDir, 'agent.json');
    writeFileSync(file, JSON.stringify({ ...content, bind: host }, undefined, 2), { mode: 0o600 });
    const config = await resolveConfig({ configPaths: [file] }, (line) => this.log.push(line));
    return { ...config, bind: { host, port: this.#gossipPort }, auditsToSyslog: false };
  }

  async #awaitSetup(agent: Agent): Promise<void> {
    await waitFor(() => agent.handlers().every(({ state }) => state !== 'starting'));
    const failed = agent.handlers().find(({ state }) => state === 'setup failed');
    if (failed !== undefined)
      throw new Error(`setup of '${failed.name}' failed on '${this.name}': ${failed.problem}`);
  }
}

function rpcAddressOf({ rpcAddress }: Agent): string {
  return joinHostPort(rpcAddress.host, rpcAddress.port);
}
