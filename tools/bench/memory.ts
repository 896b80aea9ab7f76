import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Agent, call } from '../../test/harness/agents.ts';
import { DeploySite } from '../../test/harness/deploy-site.ts';
import { inEveryThread } from '../../test/harness/preloads.ts';
import type { Benchmark, Figure } from './figures.ts';

const points = 5;

const probe = fileURLToPath(new URL('heap-probe.cjs', import.meta.url));
const environment = { NODE_OPTIONS: `--expose-gc ${inEveryThread(probe)}` };

interface Usage {
  /** Heap and buffers of the main thread and the gossip engine, after a garbage collection. */
  readonly heap: number;
  readonly resident: number;
}

/**
 * Tracks the memory of a coordinator and a target over many signed deploys. Each sample is compared
 * with the previous one, so the ratio should approach 1.
 */
export const memory: Benchmark = async ({ tserf }, { deploys }) => {
  const site = await DeploySite.create();
  try {
    const coordinator = await site.startAgent('coordinator', { node: 'one', environment });
    const target = await site.startAgent('target', { node: 'two', environment });
    await target.join(coordinator);
    const samples: { count: number; coordinator: Usage; target: Usage }[] = [];
    for (let count = 1; count <= deploys; count += 1) {
      const args = [...(await site.release(`1.${count}`)), `-rpc-addr=${coordinator.rpc}`];
      const { code, stdout, stderr } = await call(tserf, ...args);
      if (code !== 0) throw new Error(`deploy ${count} failed: ${stdout}${stderr}`);
      if (count > 1 && count % Math.ceil(deploys / points) !== 0) continue;
      const number = samples.length + 1;
      // Replies are cached until their deadline, so let them expire.
      await sleep(5_000);
      samples.push({
        count,
        coordinator: await usageOf(coordinator, number),
        target: await usageOf(target, number),
      });
    }
    const figures = (role: 'coordinator' | 'target', part: keyof Usage) =>
      samples.flatMap((sample, index): Figure[] => {
        const before = samples[index - 1];
        if (before === undefined) return [];
        const what = `${part} memory of the ${role} after ${sample.count} deploys`;
        const against = `after ${before.count}:`;
        const base = [before[role][part]];
        return [{ what, unit: 'MiB', against, base, tserf: [sample[role][part]] }];
      });
    return (['coordinator', 'target'] as const).flatMap((role) => [
      ...figures(role, 'heap'),
      ...figures(role, 'resident'),
    ]);
  } finally {
    await site.close();
  }
};

/**
 * Measures an agent's memory in MiB. Resident memory is read before forcing a garbage collection,
 * to match what users see.
 */
async function usageOf(agent: Agent, number: number): Promise<Usage> {
  const resident = agent.residentMiB();
  agent.process.signal('SIGWINCH');
  let bytes = 0;
  for (const thread of [0, 1]) {
    const line = new RegExp(`probe ${number}, thread ${thread}: (\\d+) bytes`);
    bytes += Number((await agent.process.printed(line))[1]);
  }
  return { heap: bytes / 2 ** 20, resident };
}
