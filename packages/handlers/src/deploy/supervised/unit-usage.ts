import type { ProcessUsage } from '../app/process-usage.js';

/**
 * Reads the output of `systemctl show` for several units, which has a paragraph for each.
 *
 * @param names The processes, in the order of the paragraphs.
 */
export function usageIn(lines: readonly string[], names: readonly string[]): ProcessUsage[] {
  const paragraphs = lines.join('\n').split('\n\n');
  return names.map((name, index) => {
    const property = (key: string) =>
      new RegExp(`^${key}=(.*)`, 'm').exec(paragraphs[index] ?? '')?.[1];
    // In states such as `stop-sigterm`, it is still finishing its work.
    const isRunning = /^(running|stop|final-)/.test(property('SubState') ?? '');
    // Without a measurement, it is "[not set]" or the largest 64-bit number.
    const memoryBytes = Number(property('MemoryCurrent'));
    return {
      name,
      isRunning,
      ...(isRunning && Number.isSafeInteger(memoryBytes) && { memoryBytes }),
      restarts: Number(property('NRestarts')) || 0,
    };
  });
}
