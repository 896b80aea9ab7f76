import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { Agent, type CommandLine, call } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePorts } from '../harness/ports.ts';
import { releasedClone } from '../harness/released.ts';

export const patiently = { withinMs: 90_000 };

/** The command line of c8ce94a5, which the changelog's first section upgrades from. */
export const old: CommandLine = {
  kind: 'tserf',
  command: process.execPath,
  before: [(await releasedClone('c8ce94a5')).tserf],
};

/** Runs a command whose arguments have no spaces, checks its exit code, and resolves to its output. */
export async function command(version: CommandLine, line: string, exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await call(version, ...line.split(' '));
  expect(code, `${line}\n${stdout}${stderr}`).toBe(exitCode);
  return stdout + stderr;
}

export function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

/** A node on loopback, which keeps its directory and its ports when the version of its agent changes. */
export class PlainNode {
  readonly name: string;
  /** Has the configuration in `etc`, and the state in `data`. */
  readonly dir: string;
  readonly gossip: string;
  readonly http: string;
  readonly #firstPort: number;
  #agent: Agent | undefined;

  static async create(parentDir: string, name: string, seed?: PlainNode): Promise<PlainNode> {
    const node = new PlainNode(join(parentDir, name), name, await freePorts(3));
    const settings = {
      node_name: name,
      http_addr: node.http,
      data_dir: join(node.dir, 'data'),
      cluster: 'production',
      retry_join: seed === undefined ? [] : [seed.gossip],
      retry_interval: '1s',
    };
    mkdirSync(settings.data_dir, { recursive: true });
    node.write('etc/agent.json', JSON.stringify(settings));
    return node;
  }

  private constructor(dir: string, name: string, firstPort: number) {
    this.dir = dir;
    this.name = name;
    this.gossip = `127.0.0.1:${firstPort}`;
    this.http = `127.0.0.1:${firstPort + 2}`;
    this.#firstPort = firstPort;
  }

  get agent(): Agent {
    if (this.#agent === undefined) throw new Error(`${this.name} has not been started`);
    return this.#agent;
  }

  /** Stops the agent without a leave, if it runs, and starts this version. */
  async start(version: CommandLine): Promise<void> {
    this.#agent?.process.signal('SIGTERM');
    await this.#agent?.process.exited;
    this.#agent = await Agent.start(version, {
      node: this.name,
      gossipPort: this.#firstPort,
      rpcPort: this.#firstPort + 1,
      flags: [`-config-dir=${this.dir}/etc`],
    });
  }

  /** Like `command`, through this node's agent and with the command line of its version. */
  run(line: string, exitCode = 0): Promise<string> {
    const connected = line.replace(/ -- |$/, ` -rpc-addr=${this.agent.rpc}$&`);
    return command(this.agent.line, connected, exitCode);
  }

  write(path: string, content: string | Buffer): void {
    write(join(this.dir, path), content);
  }

  read(path: string): string {
    return readFileSync(join(this.dir, path), 'utf8');
  }

  edit(path: string, from: string, to: string): void {
    expect(this.read(path)).toContain(from);
    this.write(path, this.read(path).replace(from, to));
  }
}

export async function untilAlive(nodes: readonly PlainNode[]): Promise<void> {
  const expected = Object.fromEntries(nodes.map(({ name }) => [name, 'alive']));
  for (const { agent } of nodes)
    await eventually(async () => expect(await agent.statuses()).toEqual(expected), patiently);
}
