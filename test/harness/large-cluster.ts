import { createHash } from 'node:crypto';
import type { HistoryEntry } from '@tserf/rollout/protocol';
import { type Agent, lastWords, tserf } from './agents.ts';
import { DeploySite } from './deploy-site.ts';
import { run } from './processes.ts';
import { type Exchange, SimulatedMembers } from './simulated-members.ts';
import { simulatedTarget } from './simulated-target.ts';

/** The members joined at this many different times, so they know different parts of the earlier rollouts. */
const generations = 20;

const earlierRollouts = 100;

/** One run of the command line. */
export interface Measurement {
  readonly stdout: string;
  readonly seconds: number;
  /** All queries of the coordinator meanwhile. */
  readonly exchanges: readonly Exchange[];
}

/** One real coordinator, and simulated targets. All names have 63 characters. Each target has reconciled once. */
export class LargeCluster {
  readonly coordinator: Agent;
  readonly members: SimulatedMembers;
  /** How many distinct entries the histories of the members had at the start. */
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

  /** With the default plan: one canary, and then a quarter of the nodes at a time. */
  async deploy(version: string): Promise<Measurement> {
    return this.run(...(await this.#site.release(version)), '-to=role=web');
  }

  /** Runs `tserf` in a process of its own. Rejects unless it exits with 0. */
  async run(...args: readonly string[]): Promise<Measurement> {
    this.members.exchanges = [];
    const fromMs = performance.now();
    const all = [...tserf.before, ...args, `-rpc-addr=${this.coordinator.rpc}`];
    const { code, stdout, stderr } = await run(tserf.command, all);
    const seconds = (performance.now() - fromMs) / 1_000;
    if (code === 0) return { stdout, seconds, exchanges: [...this.members.exchanges] };
    const printed = `${stdout.slice(-2_000)}${stderr}${lastWords([this.coordinator])}`;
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

/** How many history entries the members have sent. */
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
