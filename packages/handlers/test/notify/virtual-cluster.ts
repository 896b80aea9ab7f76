import {
  clusterStatus,
  type KnownNode,
  type NodeRecord,
  Supervisor,
} from '@tserf/agent/experimental';
import type { ClusterStatus } from '@tserf/agent/plugin';
import { type HandlerContext, RequestError } from '@tserf/agent/plugin';
import { testMember } from '@tserf/agent/testing';
import type { SerfMember } from '@tserf/core';
import { expect, onTestFinished, vi } from 'vitest';
import type { Notice } from '../../src/notify/alerts/notices.js';
import type { Channel, Report } from '../../src/notify/channels/channel.js';
import { ledgerFormat, SavedLedger } from '../../src/notify/senders/saved-ledger.js';
import { Sender } from '../../src/notify/senders/sender.js';

type Responder = (request: { from: string; text: string }) => unknown;

/** A machine, as seen by the others. */
interface VirtualNode {
  readonly name: string;
  status: SerfMember['status'];
  absence?: KnownNode['absence'];
  tags: Record<string, string>;
  services: KnownNode['services'];
  warnings?: KnownNode['warnings'];
  pools?: KnownNode['pools'];
  isEphemeral: boolean;
  /** The ID of its channel. Undefined without the plugin. */
  channel: string | undefined;
  /** If set, its deliveries fail with this error. */
  routeError?: Error | undefined;
  /** Whether all packets to and from it are dropped. */
  isUnreachable: boolean;
  /** The members that it considers failed although they are running. */
  lost: readonly string[];
  disk?: string;
  agent?: { readonly sender: Sender; readonly respond: Responder } | undefined;
}

export const seconds = (count: number) => vi.advanceTimersByTimeAsync(count * 1_000);
export const minutes = (count: number) => seconds(count * 60);

const webServers = ['web-1', 'web-2', 'web-3'];

/**
 * Real senders with the default periods, on a simulated network in virtual time. The default
 * cluster has a balancer, a database and three web servers.
 */
export class VirtualCluster {
  /** The status that each node last saw, used to work out how long a state has lasted. */
  readonly #statuses = new Map<VirtualNode, ClusterStatus>();
  readonly nodes = new Map<string, VirtualNode>();
  readonly delivered: (Report & { readonly from: string; readonly channel: string })[] = [];
  records: NodeRecord[] = [];
  dropped = 0;
  /** The name that agents have from their next start. */
  name: string | undefined;
  #taken = 0;

  /** @param channelOf The ID of a node's channel; undefined for a node without the plugin. */
  static async start(
    channelOf: (node: string) => string | undefined = () => 'ops',
    services: Readonly<Record<string, readonly string[]>> = {
      balancer: [],
      'db-1': ['db'],
      ...Object.fromEntries(webServers.map((name) => [name, ['notes']])),
    },
  ): Promise<VirtualCluster> {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const cluster = new VirtualCluster();
    for (const [name, own] of Object.entries(services))
      cluster.nodes.set(name, {
        name,
        status: 'alive',
        tags: {},
        services: own.map((service) => ({ name: service, condition: 'ready' })),
        isEphemeral: false,
        channel: channelOf(name),
        isUnreachable: false,
        lost: [],
      });
    for (const name of cluster.nodes.keys()) await cluster.boot(name);
    await seconds(15);
    return cluster;
  }

  node(name: string): VirtualNode {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`there is no node ${name}`);
    return node;
  }

  /** Returns the messages sent since the last call. */
  takeMessages(): string[] {
    const reports = this.delivered.slice(this.#taken);
    this.#taken = this.delivered.length;
    return reports.map(({ lines }) => lines.join('\n'));
  }

  /** All incident changes so far, formatted like `trigger outage db`. */
  get incidents(): string[] {
    return this.delivered.flatMap(({ incidents }) =>
      incidents.map(
        ({ action, key, cluster }) => `${action} ${key}${cluster ? ` in ${cluster}` : ''}`,
      ),
    );
  }

  setTags(name: string, tags: Record<string, string>): void {
    this.node(name).tags = tags;
  }

  /** Marks the node's services as starting, or as ready. */
  setStarting(name: string, isStarting: boolean): void {
    const node = this.node(name);
    const condition = isStarting ? 'starting' : 'ready';
    node.services = node.services.map((service) => ({ ...service, condition }));
    node.tags = isStarting ? { drain: node.services.map((each) => each.name).join(',') } : {};
  }

  broadcast(notice: Notice): void {
    for (const { agent } of this.nodes.values()) agent?.sender.add(notice);
  }

  /** Crashes the node. The others notice after five seconds. */
  async kill(name: string): Promise<void> {
    const node = this.node(name);
    node.isUnreachable = true;
    node.routeError = new Error('the machine is off');
    await this.stopAgent(name);
    await seconds(5);
    this.#markAbsent(node, 'failed');
  }

  async shutDown(name: string): Promise<void> {
    await this.stopAgent(name);
    this.#markAbsent(this.node(name), 'stopped');
  }

  async stopAgent(name: string): Promise<void> {
    const node = this.node(name);
    const stopped = node.agent?.sender.stop();
    node.agent = undefined;
    await seconds(2);
    await stopped;
  }

  /**
   * Partitions the node from the cluster, but not from the channel. It detects the others' failures
   * one by one.
   */
  async cutOff(name: string): Promise<void> {
    const node = this.node(name);
    node.isUnreachable = true;
    await seconds(5);
    this.#markAbsent(node, 'failed');
    for (const other of [...this.nodes.keys()].filter((each) => each !== name)) {
      node.lost = [...node.lost, other];
      await seconds(12);
    }
  }

  /** Brings the node back, and starts its agent if it is not running. */
  async boot(name: string): Promise<void> {
    const node = this.node(name);
    const works = { status: 'alive', absence: undefined, isUnreachable: false, lost: [] };
    Object.assign(node, works, { routeError: undefined });
    if (node.agent !== undefined || node.channel === undefined) return;
    this.#statuses.delete(node);
    const ledger = new SavedLedger({
      value: node.disk ? JSON.parse(node.disk) : ledgerFormat.empty,
      async save(data) {
        node.disk = JSON.stringify(data);
        return undefined;
      },
    });
    let respond: Responder = () => undefined;
    const context = {
      supervise: new Supervisor({
        signal: new AbortController().signal,
        logError: (line) => expect.fail(line),
        report() {},
      }).supervise,
      log: { error: (text: string) => Promise.reject(new Error(text)) },
      members: () => this.#membersFor(node),
      inventory: async () =>
        this.#membersFor(node).map(({ name, status }) => ({
          name,
          isAlive: status === 'alive',
          plugins: this.node(name).channel === undefined ? undefined : ['notify'],
          services: [],
        })),
      status: async () => this.#statusFor(node),
      onRequest(_: string, responder: Responder) {
        respond = responder;
      },
      request: (to: string, _: string, text: string) => this.#request(node, this.node(to), text),
      ask: this.#ask.bind(this),
    };
    const sender = new Sender(this.#channelOf(node, node.channel), ledger, {
      context: context as unknown as HandlerContext,
      node: name,
      cluster: this.name,
      requestName: node.channel,
      isShared: true,
      periods: { groupWaitMs: 10_000, failedForMs: 60_000, repeatWindowMs: 300_000 },
      sendsAlerts: true,
      delivered: (result) => {
        if (result === 'dropped') this.dropped += 1;
      },
    });
    node.agent = { sender, respond };
  }

  #markAbsent(node: VirtualNode, cause: 'failed' | 'stopped'): void {
    node.status = cause === 'failed' ? 'failed' : 'left';
    node.absence = { cause, sinceMs: Date.now() };
  }

  #channelOf(node: VirtualNode, identity: string): Channel {
    return {
      type: 'test',
      name: 'test',
      isIncident: false,
      publicId: identity,
      send: async (report) => {
        if (node.routeError !== undefined) throw node.routeError;
        this.delivered.push({ ...report, from: node.name, channel: identity });
      },
    };
  }

  #membersFor(viewer: VirtualNode): SerfMember[] {
    return [...this.nodes.values()].map(({ name, status, tags }) => {
      const seen = viewer.lost.includes(name) ? 'failed' : status;
      return testMember({ name, tags, status: name === viewer.name ? 'alive' : seen });
    });
  }

  #statusFor(viewer: VirtualNode) {
    const status = clusterStatus({
      previous: this.#statuses.get(viewer),
      nowMs: Date.now(),
      graceMs: 300_000,
      members: this.#membersFor(viewer),
      inventory: [...this.nodes.values()].map(
        ({ name, services, warnings, pools, isEphemeral, absence }) => ({
          node: name,
          warnings,
          pools,
          services,
          isEphemeral,
          absence,
        }),
      ),
      records: this.records.filter((each) => each.type === 'retired' || each.untilMs > Date.now()),
    });
    this.#statuses.set(viewer, status);
    return status;
  }

  async #request(from: VirtualNode, to: VirtualNode, text: string) {
    if (from.isUnreachable || to.isUnreachable) {
      await new Promise((resolve) => setTimeout(resolve, 3_000));
      throw new RequestError('TIMEOUT', to.name, 'no response');
    }
    if (to.agent === undefined || to.channel !== from.channel)
      throw new RequestError('NO_RESPONDER', to.name, 'no responder');
    const response = JSON.stringify(to.agent.respond({ from: from.name, text }));
    return { text: response };
  }

  /** Every failing check reports `refused`. */
  async *#ask(_query: unknown, _: unknown, { nodes }: { readonly nodes: readonly string[] }) {
    for (const from of nodes) {
      const output = this.node(from).services.map(({ name }) => ({ name, reason: 'refused' }));
      yield { from, status: 'ok', output };
    }
  }
}
