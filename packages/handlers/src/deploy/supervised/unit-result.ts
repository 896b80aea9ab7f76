import { readFile } from 'node:fs/promises';
import { formatGoDuration, unlessMissing } from '@tserf/agent/experimental';

export interface UnitFailure {
  readonly text: string;
  readonly wasKilled: boolean;
  readonly hasTimedOut?: boolean;
}

/**
 * Interprets the first line with which `tserf-control` answers `app run`. Undefined on success.
 *
 * @param hasOomKill Whether the kernel has killed any process for lack of memory in the meantime.
 *   systemd only reports that if it has the memory controller of cgroup v2.
 */
export function failureOf(
  line: string,
  timeoutMs: number,
  hasOomKill: boolean,
): UnitFailure | undefined {
  if (line === 'ok') return undefined;
  const result = /\bResult=(\S+)/.exec(line)?.[1];
  const status = /\bExecMainStatus=(\d+)/.exec(line)?.[1];
  const killed = (text: string) => ({ text, wasKilled: true });
  const isSigkill = status === (result === 'signal' ? '9' : '137');
  if (result === 'oom-kill' || (hasOomKill && isSigkill)) return killed('out of memory');
  switch (result) {
    case 'exit-code': {
      const note = hasOomKill ? ', while the node ran out of memory' : '';
      return { text: `exit status ${status}${note}`, wasKilled: false };
    }
    case 'signal':
    case 'core-dump':
      return killed(`killed by signal ${status}`);
    case 'timeout':
      return { ...killed(`timed out after ${formatGoDuration(timeoutMs)}`), hasTimedOut: true };
    case 'success':
    case undefined:
      return killed('stopped before it finished');
    default:
      return killed(`stopped by systemd: ${result}`);
  }
}

/** How many processes the kernel has killed for lack of memory since it booted. */
export async function countOomKills(): Promise<number> {
  const counters = (await unlessMissing(readFile('/proc/vmstat', 'utf8'))) ?? '';
  return Number(/^oom_kill (\d+)$/m.exec(counters)?.[1] ?? 0);
}
