import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { Agent, type CommandLine } from '../../../test/harness/agents.ts';
import { Nat } from '../../../test/harness/nat.ts';
import { freePort } from '../../../test/harness/ports.ts';
import type { Usage } from './usage.ts';

interface Ports {
  /** The port that the agent binds. */
  readonly inner: number;
  /** The relay's port, which other members connect to. */
  readonly outer: number;
  readonly rpc: number;
}

/**
 * A cluster node, consisting of a restartable agent behind a relay that can partition it from the
 * others.
 */
export class Node {
  readonly name: string;
  /** Resource usage when the cluster first converged after this agent started. */
  initialUsage: Usage | undefined;
  readonly #line: CommandLine;
  readonly #keyring: string;
  readonly #ports: Ports;
  readonly #relay: Nat;
  #agent: Agent | undefined;

  /** Prepares the relay and the keyring file. */
  static async create(name: string, line: CommandLine, dir: string, key: string): Promise<Node> {
    const ports = { inner: await freePort(), outer: await freePort(), rpc: await freePort() };
    const keyring = join(dir, `${name}.keyring`);
    writeFileSync(keyring, JSON.stringify([key]));
    return new Node(name, line, keyring, ports, await Nat.start(ports.outer, ports.inner));
  }

  private constructor(name: string, line: CommandLine, keyring: string, ports: Ports, relay: Nat) {
    this.name = name;
    this.#line = line;
    this.#keyring = keyring;
    this.#ports = ports;
    this.#relay = relay;
  }

  /** The address that other members use. */
  get address(): string {
    return `127.0.0.1:${this.#ports.outer}`;
  }

  get agent(): Agent {
    if (this.#agent === undefined) throw new Error(`${this.name} was not started`);
    return this.#agent;
  }

  /** Starts the agent, which joins as soon as one of the `seeds` responds. */
  async start(seeds: readonly Node[]): Promise<void> {
    this.initialUsage = undefined;
    const others = seeds.filter((seed) => seed !== this);
    this.#agent = await Agent.start(this.#line, {
      node: this.name,
      gossipPort: this.#ports.inner,
      advertise: this.address,
      rpcPort: this.#ports.rpc,
      flags: [
        `-keyring-file=${this.#keyring}`,
        '-retry-interval=2s',
        ...others.map(({ address }) => `-retry-join=${address}`),
      ],
    });
  }

  /** Drops all packets from these nodes. An empty list heals the partition. */
  refuse(nodes: readonly Node[]): void {
    this.#relay.refused = new Set(nodes.map((node) => node.#ports.inner));
  }

  async withClient<T>(use: (client: Client) => Promise<T>): Promise<T> {
    await using client = await Client.connect({ address: this.agent.rpc });
    return await use(client);
  }
}
