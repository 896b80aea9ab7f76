import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { serfBinaries } from '../../tools/test/components.mjs';
import { runInProcess } from './in-process.ts';
import { freePort } from './ports.ts';
import { type Finished, Running, run } from './processes.ts';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/** The `tserf` or `serf` executable, and its leading arguments. */
export interface CommandLine {
  readonly kind: 'tserf' | 'serf';
  readonly command: string;
  readonly before: readonly string[];
}

/** The built tserf, run by the Node.js that runs the tests. */
export const tserf: CommandLine = {
  kind: 'tserf',
  command: process.execPath,
  before: [join(root, 'packages', 'cli', 'bin', 'tserf.js')],
};

/**
 * Returns the Serf binary to compare against: `SERF_UNDER_TEST`, or the newest one on this machine.
 */
export function serfUnderTest(): CommandLine {
  const path = process.env['SERF_UNDER_TEST'] ?? serfBinaries.findLast((each) => each.path)?.path;
  if (!path) throw new Error(`this test needs Serf: ${serfBinaries[0].remedy}`);
  return { kind: 'serf', command: path, before: [] };
}

/**
 * Runs a command to completion. tserf runs in-process, which is a hundred times faster than
 * spawning it.
 */
export function call(line: CommandLine, ...args: readonly string[]): Promise<Finished> {
  return line === tserf ? runInProcess(args) : run(line.command, [...line.before, ...args]);
}

export interface AgentSettings {
  readonly node: string;
  /** A loopback address, such as `[::1]`. Default: 127.0.0.1. */
  readonly host?: string;
  readonly gossipPort?: number;
  /** The address that other members use, if it differs from the bind address. */
  readonly advertise?: string;
  readonly rpcPort?: number;
  readonly tags?: Readonly<Record<string, string>>;
  readonly flags?: readonly string[];
  readonly environment?: NodeJS.ProcessEnv;
}

export interface ListedMember {
  readonly name: string;
  readonly addr: string;
  readonly status: string;
  readonly tags: Readonly<Record<string, string>>;
}

/**
 * Each test file has its own state directory, so that an agent without `data_dir` doesn't remember
 * the members of an earlier cluster that used the same node name.
 */
const stateDir = join(tmpdir(), `tserf-state-${process.pid}`);

/** A running tserf or Serf agent. */
export class Agent {
  readonly line: CommandLine;
  readonly node: string;
  /** The gossip address that other members use. */
  readonly gossip: string;
  readonly rpc: string;
  readonly process: Running;

  private constructor(
    line: CommandLine,
    node: string,
    gossip: string,
    rpc: string,
    process: Running,
  ) {
    this.line = line;
    this.node = node;
    this.gossip = gossip;
    this.rpc = rpc;
    this.process = process;
  }

  /** Starts an agent on loopback and waits for its startup message. */
  static async start(line: CommandLine, settings: AgentSettings): Promise<Agent> {
    const bind = `${settings.host ?? '127.0.0.1'}:${settings.gossipPort ?? (await freePort())}`;
    const rpc = `127.0.0.1:${settings.rpcPort ?? (await freePort())}`;
    const args = [
      ...line.before,
      'agent',
      `-node=${settings.node}`,
      `-bind=${bind}`,
      ...(settings.advertise === undefined ? [] : [`-advertise=${settings.advertise}`]),
      `-rpc-addr=${rpc}`,
      '-log-level=debug',
      ...Object.entries(settings.tags ?? {}).flatMap(([key, value]) => ['-tag', `${key}=${value}`]),
      ...(settings.flags ?? []),
    ];
    const running = new Running(line.command, args, {
      XDG_STATE_HOME: stateDir,
      ...settings.environment,
    });
    const agent = new Agent(line, settings.node, settings.advertise ?? bind, rpc, running);
    await running.printed(/Log data will now stream in/);
    // Serf installs its signal handlers only after printing this line. Until then, SIGHUP or SIGINT
    // kills it.
    if (line.kind === 'serf') await running.idle();
    return agent;
  }

  /** Runs `members` against this agent. `by` selects the CLI, and defaults to the agent's own. */
  async members(by: CommandLine = this.line): Promise<ListedMember[]> {
    const answer = await call(by, 'members', '-format=json', `-rpc-addr=${this.rpc}`);
    if (answer.code !== 0)
      throw new Error(`members failed on ${this.node}: ${answer.stdout}${answer.stderr}`);
    return (JSON.parse(answer.stdout) as { members: ListedMember[] | null }).members ?? [];
  }

  /** Returns the status of each member that this agent lists, sorted by name. */
  async statuses(by?: CommandLine): Promise<Record<string, string>> {
    const members = await this.members(by);
    return Object.fromEntries(
      members
        .map(({ name, status }): [string, string] => [name, status])
        .sort(([a], [b]) => (a < b ? -1 : 1)),
    );
  }

  /**
   * Joins other agents. Retries on timeout, because the `local` profile's one-second connection
   * timeout can be too short on a busy machine.
   */
  async join(...others: readonly Agent[]): Promise<Finished> {
    const addresses = others.map(({ gossip }) => gossip);
    for (let attempt = 1; ; attempt += 1) {
      const joined = await call(this.line, 'join', `-rpc-addr=${this.rpc}`, ...addresses);
      if (attempt === 10 || !joined.stdout.includes('i/o timeout')) return joined;
    }
  }

  /** Leaves over RPC and waits for the process to exit. */
  async leave(): Promise<number> {
    await call(this.line, 'leave', `-rpc-addr=${this.rpc}`);
    return this.process.exited;
  }

  /** Kills the process without leaving the cluster. */
  kill(): Promise<void> {
    return this.process.kill();
  }

  freeze(): void {
    this.process.signal('SIGSTOP');
  }

  thaw(): void {
    this.process.signal('SIGCONT');
  }

  /** Resident memory in MiB. */
  residentMiB(): number {
    const status = readFileSync(`/proc/${this.process.pid}/status`, 'utf8');
    return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1] ?? Number.NaN) / 1024;
  }
}

/** Returns the last lines of each agent's output, for failure messages. */
export function recentOutput(agents: readonly Agent[], lines = 25): string {
  return agents
    .map(({ node, gossip, process }) => {
      const printed = `${process.stdout}${process.stderr}`.trimEnd().split('\n').slice(-lines);
      return [`--- ${node} at ${gossip} last printed:`, ...printed].join('\n');
    })
    .join('\n');
}
