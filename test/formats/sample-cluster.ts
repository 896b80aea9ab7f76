import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '../harness/ports.ts';
import { type Finished, Running, run } from '../harness/processes.ts';
import { type Places, restoreSample, saveSample } from './sample-file.ts';

/** A sample has `web-1` and `web-2`. It knows `spare` and `retired`, and `web-3` is new to it. */
const nodes = ['web-1', 'web-2', 'web-3', 'spare', 'retired'] as const;
export type Node = (typeof nodes)[number];

interface Addresses {
  readonly gossip: string;
  readonly rpc: string;
  readonly http: string;
}

/** Has the `docker` that the agents run. */
const fixturesDir = fileURLToPath(new URL('fixtures', import.meta.url));

/**
 * Real agents of one build of tserf. All of their files are in one directory, which has a
 * subdirectory for each node, and `laptop` for the operators.
 */
export class SampleCluster {
  readonly dir = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-sample-')));
  readonly checkout: string;
  readonly #executable: string;
  readonly #addresses: ReadonlyMap<Node, Addresses>;
  readonly #agents = new Map<Node, Running>();

  /** @param checkout A checkout of tserf that has been built. */
  static async create(checkout: string): Promise<SampleCluster> {
    const address = async () => `127.0.0.1:${await freePort()}`;
    const addresses = new Map<Node, Addresses>();
    for (const node of nodes)
      addresses.set(node, { gossip: await address(), rpc: await address(), http: await address() });
    return new SampleCluster(checkout, addresses);
  }

  private constructor(checkout: string, addresses: ReadonlyMap<Node, Addresses>) {
    this.checkout = checkout;
    this.#executable = join(checkout, 'packages/cli/bin/tserf.js');
    this.#addresses = addresses;
  }

  path(...parts: readonly string[]): string {
    return join(this.dir, ...parts);
  }

  write(path: string, text: string, mode = 0o644): string {
    mkdirSync(dirname(this.path(path)), { recursive: true });
    writeFileSync(this.path(path), text, { mode });
    return this.path(path);
  }

  addressesOf(node: Node): Addresses {
    return this.#addresses.get(node) as Addresses;
  }

  /** The variables with which Ada runs a command against a node. */
  environmentFor(node: Node): Record<string, string> {
    return {
      XDG_CONFIG_HOME: this.path('laptop'),
      TSERF_IDENTITY: this.path('laptop/ada'),
      TSERF_RPC_ADDR: this.addressesOf(node).rpc,
    };
  }

  /** Runs a command of this build against a node. */
  spawn(node: Node, args: readonly string[]): Promise<Finished> {
    return run(process.execPath, [this.#executable, ...args], this.environmentFor(node));
  }

  /** Starts agents with their `agent.json`, one after another. They join `web-1`. */
  async start(...names: readonly Node[]): Promise<void> {
    for (const node of names) await this.#start(node);
  }

  /** Ends agents without leaving the cluster, as a service manager or a crash does. */
  async stop(signal: 'SIGTERM' | 'SIGKILL', ...names: readonly Node[]): Promise<void> {
    const agents = names.flatMap((node) => this.#agents.get(node) ?? []);
    for (const agent of agents) agent.signal(signal);
    await Promise.all(agents.map(({ exited }) => exited));
  }

  /** Everything that the agents have logged. */
  get log(): string {
    return [...this.#agents]
      .map(([node, { stdout, stderr }]) => `--- ${node}\n${stdout}${stderr}`)
      .join('\n');
  }

  save(file: string): void {
    saveSample(file, this.dir, this.#places());
  }

  restore(file: string): void {
    restoreSample(file, this.dir, this.#places());
  }

  async remove(): Promise<void> {
    await this.stop('SIGKILL', ...nodes);
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 });
  }

  async #start(node: Node): Promise<void> {
    const { gossip, rpc } = this.addressesOf(node);
    const config = `-config-file=${this.path(node, 'agent.json')}`;
    const seeds = node === 'web-1' ? [] : [`-retry-join=${this.addressesOf('web-1').gossip}`];
    const agent = new Running(
      process.execPath,
      [this.#executable, 'agent', config, `-bind=${gossip}`, `-rpc-addr=${rpc}`, ...seeds],
      { NODE_DIR: this.path(node), PATH: `${fixturesDir}:${process.env['PATH']}` },
    );
    this.#agents.set(node, agent);
    await agent.printed(/Log data will now stream in/);
  }

  /** Agents contact the addresses that they remember, so those must be this cluster's own. */
  #places(): Places {
    const addresses = nodes.flatMap((node) =>
      Object.entries(this.addressesOf(node)).map(([use, address]) => [`${node} ${use}`, address]),
    );
    return { dir: this.dir, ...Object.fromEntries(addresses) };
  }
}
