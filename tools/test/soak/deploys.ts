import { setTimeout as sleep } from 'node:timers/promises';
import { type Agent, tserf } from '../../../test/harness/agents.ts';
import { DeploySite } from '../../../test/harness/deploy-site.ts';
import { run } from '../../../test/harness/processes.ts';
import { type Growth, type Usage, usageOf } from './usage.ts';

/** Long enough for an agent's idle job threads to exit. Deploys in quick succession reuse them. */
const pauseMs = 15_000;

/** The first deploys load modules and fill caches. */
const warmUpCount = 2;

/** Deploys repeatedly to a separate pair of agents, and measures them during the pauses. */
export async function soakDeploys(forMs: number, log: (text: string) => void): Promise<Growth[]> {
  const endMs = performance.now() + forMs;
  const site = await DeploySite.create();
  try {
    const coordinator = await site.startAgent('coordinator', { node: 'coordinator' });
    const target = await site.startAgent('target', { node: 'target' });
    await runTserf(coordinator, ['join', target.gossip]);
    const initial = new Map<Agent, Usage>();
    for (let version = 1; version <= warmUpCount || performance.now() < endMs; version += 1) {
      await runTserf(coordinator, await site.release(String(version)));
      log(`deployed version ${version}`);
      await sleep(pauseMs);
      if (version !== warmUpCount) continue;
      for (const agent of [coordinator, target]) initial.set(agent, await usageOf(agent));
    }
    return await Promise.all(
      Object.entries({ coordinator, target }).map(async ([name, agent]) => ({
        name,
        initialUsage: initial.get(agent),
        usage: await usageOf(agent),
      })),
    );
  } finally {
    await site.close();
  }
}

async function runTserf({ rpc }: Agent, args: readonly string[]): Promise<void> {
  const all = [...tserf.before, ...args, `-rpc-addr=${rpc}`];
  const { code, stdout, stderr } = await run(tserf.command, all);
  if (code !== 0) throw new Error(`tserf ${args.join(' ')} failed:\n${stdout}${stderr}`);
}
