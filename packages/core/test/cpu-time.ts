/**
 * Returns how many times more CPU time `work` takes than `baseline`, which doesn't depend on the
 * machine's speed. Each counts with its fastest run, because the process's CPU time also includes
 * compilation, garbage collection and other threads.
 */
export async function cpuRatio(work: () => unknown, baseline: () => unknown): Promise<number> {
  const workUs: number[] = [];
  const baselineUs: number[] = [];
  for (let round = 0; round < 3; round += 1) {
    baselineUs.push(await cpuTimeUs(baseline));
    workUs.push(await cpuTimeUs(work));
  }
  return Math.min(...workUs) / Math.max(resolutionUs, Math.min(...baselineUs));
}

/** Some systems count CPU time in ticks of up to this length. */
const resolutionUs = 16_000;

async function cpuTimeUs(work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return user + system;
}
