import { readdirSync } from 'node:fs';
import { Client } from '@tserf/client';
import type { Agent } from '../../../test/harness/agents.ts';

/** Resource usage of a process. Only tserf reports its timer count. */
export interface Usage {
  readonly memoryMiB: number;
  readonly descriptors: number;
  readonly threads: number;
  readonly timers: number;
}

/** An agent's usage near the start and at the end of the run. */
export interface Growth {
  readonly name: string;
  readonly initialUsage: Usage | undefined;
  readonly usage: Usage;
}

export async function usageOf(agent: Agent): Promise<Usage> {
  await using client = await Client.connect({ address: agent.rpc });
  const timers = (await client.stats())['serf']?.['timers'];
  const count = (dir: string) => readdirSync(`/proc/${agent.process.pid}/${dir}`).length;
  return {
    memoryMiB: Math.round(agent.residentMiB()),
    descriptors: count('fd'),
    // Serf's threads aren't counted, because Go's runtime adds them under load and never ends them.
    threads: timers === undefined ? 0 : count('task'),
    timers: Number(timers ?? 0),
  };
}
