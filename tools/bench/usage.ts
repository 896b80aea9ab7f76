import { readFileSync } from 'node:fs';
import type { Agent } from '../../test/harness/agents.ts';

/** The unit of times in /proc/PID/stat, which is the same on every Linux that Node.js supports. */
const ticksPerSecond = 100;

/** Returns an agent's total CPU time across all threads. */
export function cpuSeconds({ process }: Agent): number {
  const stat = readFileSync(`/proc/${process.pid}/stat`, 'utf8');
  // The name in parentheses may contain spaces. utime and stime are the 12th and 13th fields after
  // it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

/** Returns an agent's peak resident memory, in MiB. */
export function peakMiB({ process }: Agent): number {
  const status = readFileSync(`/proc/${process.pid}/status`, 'utf8');
  return Number(/VmHWM:\s+(\d+) kB/.exec(status)?.[1] ?? Number.NaN) / 1024;
}
