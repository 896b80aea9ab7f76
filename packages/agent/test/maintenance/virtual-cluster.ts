import { randomUUID } from 'node:crypto';
import type { Protocol } from '@tserf/client';
import { askerOver, decodeQuery, encodeFailure, parseWireName } from '@tserf/client/protocol';
import { pause } from '@tserf/core/internal';
import { type AuditEntry, Operators, parseTrust } from '@tserf/signing';
import { onTestFinished, vi } from 'vitest';
import type { ServiceAvailability } from '../../src/health/vocabulary.js';
import { LeaseTable } from '../../src/leases/lease-table.js';
import { leaseProtocol } from '../../src/leases/protocol.js';
import { Maintenance } from '../../src/maintenance/maintenance.js';
import { maintenanceProtocol } from '../../src/maintenance/protocol.js';
import { RecordStore } from '../../src/maintenance/record-store.js';
import { recordsFormat, type SavedRecords } from '../../src/maintenance/saved-records.js';
import { dispatcher, type Implementation } from '../../src/plugins/calls.js';
import { decode, encode } from '../../src/state/format.js';
import { realClock } from '../../src/system/clock.js';
import { TestOperator, trustDomain } from '../../src/testing/test-operator.js';
import { supervise } from '../system/strict-supervise.js';

export const second = 1_000;
export const minute = 60 * second;
export const hour = 60 * minute;

export const ada = new TestOperator('ada');

interface Running {
  readonly store: RecordStore;
  readonly maintenance: Maintenance;
  readonly leases: LeaseTable;
  readonly stopping: AbortController;
}

/** A machine with the real maintenance and lease table, on a fake disk and network. */
export class VirtualNode {
  readonly name: string;
  /** The availability of each service while the node is not drained. */
  readonly services = new Map<string, ServiceAvailability>([['shop', 'serving']]);
  readonly audit: AuditEntry[] = [];
  /** The content of the record file. */
  disk: string | undefined;
  isDiskFull = false;
  /** The node is listed as alive but never responds, like a Serf agent. */
  isMute = false;
  status: 'alive' | 'failed' | 'left' | 'pruned' = 'failed';
  /** This node's own operators file, which overrides the cluster's. */
  operators: string | undefined;
  readonly #cluster: VirtualCluster;
  #running: Running | undefined;

  constructor(cluster: VirtualCluster, name: string) {
    this.#cluster = cluster;
    this.name = name;
  }

  get running(): Running {
    if (this.#running === undefined) throw new Error(`${this.name} is off`);
    return this.#running;
  }

  get isDrained(): boolean {
    return this.running.store.own !== undefined;
  }

  /** The records, formatted like `maintenance web-2`. */
  get records(): string[] {
    return this.running.store.table.inEffect(Date.now()).map(({ type, node }) => `${type} ${node}`);
  }

  async start(): Promise<void> {
    const cluster = this.#cluster;
    const file = {
      path: 'records',
      value: decode(recordsFormat, this.disk).value,
      write: async (saved: SavedRecords | undefined) => {
        if (this.isDiskFull) throw new Error('no space left');
        this.disk = encode(recordsFormat, saved);
      },
    };
    const store = new RecordStore(this.name, file);
    await store.save();
    const stopping = new AbortController();
    const operators = this.#operators();
    const maintenance = new Maintenance({
      supervise,
      self: this.name,
      store,
      log() {},
      timeline() {},
      clock: realClock,
      signal: stopping.signal,
      ask: cluster.askerFor(this.name).ask,
      members: () =>
        cluster.nodes.flatMap(({ name, status }) => (status === 'pruned' ? [] : { name, status })),
      inventory: async () =>
        cluster.live.map(({ name }) => ({ name, isAlive: true, services: [] })),
      knownNodes: async () => [],
      operators: () => (cluster.signatures === 'none' ? undefined : operators),
      isOpenToNetwork: cluster.isOpenToNetwork,
      services: () => [...this.services.keys()],
      applyOwnRecord: async () => ({ isDrained: this.isDrained }),
      async prune(name) {
        cluster.node(name).status = 'pruned';
      },
      retirePlugins: async () => ({ notes: [], problems: [] }),
      exit: async () => this.stop('left'),
    });
    const leases = new LeaseTable({
      nowMs: () => performance.now(),
      newToken: randomUUID,
      known: (service) => this.#report(service),
      probe: async (service) => this.#report(service),
    });
    this.#running = { store, maintenance, leases, stopping };
    this.status = 'alive';
    for (const other of cluster.live) other.running.maintenance.membersJoined([this.name]);
  }

  stop(status: 'failed' | 'left' = 'failed'): void {
    this.#running?.stopping.abort();
    this.#running = undefined;
    this.status = status;
    if (status === 'left')
      for (const other of this.#cluster.live) other.running.maintenance.membersLeft();
  }

  /** Submits a command through this node, and advances time until it has finished. */
  submit(text: string) {
    return finish(this.begin(text));
  }

  async begin(text: string) {
    return this.running.maintenance.requests.submit({ text }, undefined as never);
  }

  /** Sends a command to this node only, as any member could. */
  async receive(text: string) {
    return this.running.maintenance.queries.store({ text }, undefined as never);
  }

  #report(name: string) {
    const availability = this.services.get(name);
    if (availability === undefined) return undefined;
    return {
      name,
      availability: availability === 'serving' && this.isDrained ? 'drained' : availability,
    } as const;
  }

  #operators(): Operators {
    const files = { operators: 'operators' };
    return new Operators({
      policy: () => ({
        trustDomain,
        signatures: this.#cluster.signatures === 'log' ? 'log' : 'require',
        files,
      }),
      self: () => ({ name: this.name, tags: {} }),
      used: { add: async () => undefined },
      audit: { write: async (entry) => void this.audit.push(entry) },
      trust: async () => parseTrust({ operators: this.operators ?? this.#cluster.operators }),
    });
  }
}

/** A cluster in virtual time whose nodes all run the service `shop`. */
export class VirtualCluster {
  readonly nodes: VirtualNode[] = [];
  /** The content of the operators file. */
  operators = ada.line;
  /** `none` means that the nodes have no `operators` setting. */
  signatures: 'require' | 'log' | 'none' = 'require';
  /** Applies to the nodes that start from now on. */
  isOpenToNetwork = false;
  /** How many messages the nodes have sent. */
  messages = 0;

  /** Starts `web-1`, `web-2` … */
  static async start(size: number): Promise<VirtualCluster> {
    vi.useFakeTimers();
    const cluster = new VirtualCluster();
    onTestFinished(() => {
      for (const node of cluster.nodes) node.stop();
      vi.useRealTimers();
    });
    for (let count = 1; count <= size; count += 1) await cluster.add(`web-${count}`);
    await run(second);
    return cluster;
  }

  get live(): VirtualNode[] {
    return this.nodes.filter(({ status }) => status === 'alive');
  }

  web(number: number): VirtualNode {
    return this.node(`web-${number}`);
  }

  node(name: string): VirtualNode {
    const node = this.nodes.find((each) => each.name === name);
    if (node === undefined) throw new Error(`there is no node ${name}`);
    return node;
  }

  async add(name: string): Promise<VirtualNode> {
    const node = new VirtualNode(this, name);
    this.nodes.push(node);
    await node.start();
    return node;
  }

  askerFor(from: string) {
    return askerOver(async (name, payload, { filterNodes = [], timeoutMs = 0 }) => ({
      updates: this.#replies({ from, name, payload, timeoutMs }, filterNodes),
      close() {},
    }));
  }

  async *#replies(
    query: { from: string; name: string; payload: Uint8Array; timeoutMs: number },
    names: readonly string[],
  ) {
    const address = parseWireName(query.name);
    const body = decodeQuery(query.payload);
    if (address === undefined || body === undefined) throw new Error('an invalid query was sent');
    this.messages += names.length;
    await pause(10);
    const asked = this.live.filter(({ name }) => names.includes(name));
    for (const { name, running } of asked.filter(({ isMute }) => !isMute)) {
      const isLease = address.plugin === leaseProtocol.plugin;
      const protocol: Protocol = isLease ? leaseProtocol : maintenanceProtocol;
      const functions: Implementation = isLease ? running.leases : running.maintenance;
      const call = {
        ...body,
        kind: 'query',
        name: address.name,
        from: query.from,
        node: name,
      } as const;
      const outcome = await dispatcher(protocol, functions)(call, {} as never);
      const payload = outcome.status === 'ok' ? outcome.reply : encodeFailure(outcome);
      yield { type: 'response', from: name, payload };
    }
    if (asked.some(({ isMute }) => isMute)) await pause(query.timeoutMs);
  }
}

export async function run(ms: number): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms);
}

/** Advances time until `work` has settled. */
export async function finish<Result>(work: Promise<Result>): Promise<Result> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => {
    isSettled = true;
  });
  while (!isSettled) await run(10);
  return work;
}

interface CommandOptions {
  readonly signer?: TestOperator;
  readonly atMs?: number;
  readonly forMs?: number;
  readonly allowDowntime?: boolean;
}

/** Returns the text of a signed command. Maintenance lasts an hour by default. */
export function command(
  verb: 'start' | 'end' | 'retire',
  node: string,
  { signer = ada, atMs = Date.now(), forMs = hour, allowDowntime = false }: CommandOptions = {},
): string {
  const action = verb === 'retire' ? 'retire' : 'maintenance';
  const untilMs = verb === 'start' ? atMs + forMs : undefined;
  return signer.sign({ action, resource: node, verb, atMs, untilMs, allowDowntime });
}
