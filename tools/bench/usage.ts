import { readFileSync } from 'node:fs';
import type { Agent } from '../../test/harness/agents.ts';

/** The unit of times in /proc/PID/stat, which is the same on every Linux that Node.js supports. */
const ticksPerSecond = 100;

/** Returns an agent's total CPU time across all threads. */
export function cpuSeconds({ process }: Agent): number {
  return cpuSecondsIn(readFileSync(`/proc/${process.pid}/stat`, 'utf8'));
}

/** @param stat The text of /proc/PID/stat. */
export function cpuSecondsIn(stat: string): number {
  // The name in parentheses may contain spaces. utime and stime are the 12th and 13th fields after
  // it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

/** Returns an agent's peak resident memory, in MiB. */
export function peakMiB({ process }: Agent): number {
  return memoryMiBIn(readFileSync(`/proc/${process.pid}/status`, 'utf8'), 'VmHWM');
}

/** @param status The text of /proc/PID/status. */
export function memoryMiBIn(status: string, field: 'VmRSS' | 'VmHWM'): number {
  return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1] ?? Number.NaN) / 1024;
}
