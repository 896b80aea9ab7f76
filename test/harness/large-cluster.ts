import { createHash } from 'node:crypto';
import type { HistoryEntry } from '@tserf/rollout/protocol';
import { type Agent, recentOutput, tserf } from './agents.ts';
import { DeploySite } from './deploy-site.ts';
import { run } from './processes.ts';
import { type Exchange, SimulatedMembers } from './simulated-members.ts';
import { simulatedTarget } from './simulated-target.ts';

/**
 * Number of groups that the members are split into. Each group joined at a different time, and so
 * has a different rollout history.
 */
const generations = 20;

const earlierRollouts = 100;

/** The result of one CLI invocation. */
export interface Measurement {
  readonly stdout: string;
  readonly seconds: number;
  /** The queries that the coordinator sent during the run. */
  readonly exchanges: readonly Exchange[];
}

/**
 * One real coordinator with simulated targets. Every name is 63 characters long, and every target
 * has reconciled once.
 */
export class LargeCluster {
  readonly coordinator: Agent;
  readonly members: SimulatedMembers;
  /** Number of distinct history entries across all members at startup. */
  readonly historySize: number;
  readonly #site: DeploySite;

  static async start(size: number): Promise<LargeCluster> {
    const site = await DeploySite.create();
    const coordinator = await site.startAgent('coordinator', { node: nameOf('coordinator') });
    const names = Array.from({ length: size }, (_, index) => nameOf(`web-${index}`));
    const rollouts = Array.from({ length: earlierRollouts }, (_, index) =>
      entryOf('update', `0.${index}`, { count: size, names: names.slice(0, 10) }),
    );
    const members = await SimulatedMembers.join(coordinator, names, (member, index) => {
      const own = entryOf('reconcile', '0.0', { count: 1, names: [member.name] });
      const missed = ((index % generations) * earlierRollouts) / generations;
      return simulatedTarget(member, [own, ...rollouts.slice(missed)]);
    });
    while ((await coordinator.members()).length <= size);
    return new LargeCluster(site, coordinator, members, size + earlierRollouts);
  }

  private constructor(site: DeploySite, agent: Agent, members: SimulatedMembers, entries: number) {
    this.#site = site;
    this.coordinator = agent;
    this.members = members;
    this.historySize = entries;
  }

  /** Deploys with the default plan: one canary, then a quarter of the nodes at a time. */
  async deploy(version: string): Promise<Measurement> {
    return this.run(...(await this.#site.release(version)), '-to=role=web');
  }

  /** Runs `tserf` in a child process. Rejects on a non-zero exit code. */
  async run(...args: readonly string[]): Promise<Measurement> {
    this.members.exchanges = [];
    const fromMs = performance.now();
    const all = [...tserf.before, ...args, `-rpc-addr=${this.coordinator.rpc}`];
    const { code, stdout, stderr } = await run(tserf.command, all);
    const seconds = (performance.now() - fromMs) / 1_000;
    if (code === 0) return { stdout, seconds, exchanges: [...this.members.exchanges] };
    const printed = `${stdout.slice(-2_000)}${stderr}${recentOutput([this.coordinator])}`;
    throw new Error(`tserf ${args.join(' ')} exited with ${code}:\n${printed}`);
  }

  async close(): Promise<void> {
    await this.#site.close();
    this.members.close();
  }
}

export function largestMessageBytes({ exchanges }: Measurement): number {
  return exchanges.reduce((most, each) => Math.max(most, each.requestBytes, each.replyBytes), 0);
}

/** Counts the history entries that the members sent. */
export function transferredEntries({ exchanges }: Measurement): number {
  return exchanges.flatMap(({ name, output }) => (name === 'historyEntries' ? output : [])).length;
}

const nameOf = (prefix: string) => `${prefix}-`.padEnd(63, 'x');

function entryOf(
  action: HistoryEntry['action'],
  version: string,
  nodes: HistoryEntry['nodes'],
): HistoryEntry {
  const [coordinator = ''] = nodes.names;
  const endedMs = Date.now() - 3_600_000;
  return {
    id: createHash('sha256').update(`${action} ${version} ${coordinator}`).digest('hex'),
    resource: 'shop',
    by: 'ada',
    beganMs: endedMs - 60_000,
    result: 'succeeded',
    action,
    version,
    coordinator,
    endedMs,
    nodes,
  };
}
