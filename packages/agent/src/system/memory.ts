import { execFile } from 'node:child_process';
import { freemem, totalmem } from 'node:os';
import { promisify } from 'node:util';
import { cgroupMemory } from './cgroup.js';
import type { Usage } from './disk.js';

/** Kept short because other queries wait for `vm_stat`. */
const vmStatLimitMs = 2_000;

/** Measures the memory usage of this machine, or of the container if it has a lower limit. */
export async function memoryUsage(): Promise<Usage> {
  const total = totalmem();
  const limited = process.platform === 'linux' ? await cgroupMemory(total) : undefined;
  return limited ?? { used: await usedMemoryBytes(), total };
}

/**
 * Returns the bytes used by processes and the kernel. The page cache doesn't count, because the
 * system frees it on demand.
 */
async function usedMemoryBytes(): Promise<number> {
  if (process.platform !== 'darwin') return totalmem() - freemem();
  // Use `vm_stat` on macOS, where `freemem` counts only completely unused pages and so would make a
  // healthy Mac look full.
  const { stdout } = await promisify(execFile)('/usr/bin/vm_stat', { timeout: vmStatLimitMs });
  return usedBytesInVmStat(stdout);
}

/**
 * Computes what Activity Monitor calls "Memory Used": the sum of app, wired and compressed memory.
 *
 * @throws {Error} If the output lacks one of the values.
 */
export function usedBytesInVmStat(output: string): number {
  const figure = (label: string) => {
    const [, digits] = new RegExp(`${label}:? +(\\d+)`).exec(output) ?? [];
    if (digits === undefined) throw new Error(`vm_stat did not print '${label}'`);
    return Number(digits);
  };
  const appPages = figure('Anonymous pages') - figure('Pages purgeable');
  const pages = appPages + figure('Pages wired down') + figure('Pages occupied by compressor');
  return pages * figure('page size of');
}
