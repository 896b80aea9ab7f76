import { readdir, readFile } from 'node:fs/promises';
import { pause, within } from '@tserf/core/internal';

/** Delay before the first check whether a group has ended. It doubles with each check. */
const firstCheckMs = 10;

/** Only a process that is stuck in a system call survives SIGKILL longer. */
const killLimitMs = 1_000;

/**
 * Ends every process of a group: SIGTERM, and SIGKILL after `graceMs`. Resolves when the group has ended, or when even
 * SIGKILL did not help. For Windows, see `killTree`.
 */
export async function endGroup(leader: number, graceMs: number): Promise<void> {
  signalGroup(leader, 'SIGTERM');
  if (await hasEndedWithin(leader, graceMs)) return;
  signalGroup(leader, 'SIGKILL');
  await hasEndedWithin(leader, killLimitMs);
}

async function hasEndedWithin(leader: number, limitMs: number): Promise<boolean> {
  const limit = performance.now() + limitMs;
  for (let checkMs = firstCheckMs; signalGroup(leader, 0); checkMs *= 2) {
    // On a busy machine, one look at all processes can take a minute.
    if (await within(Math.max(0, limit - performance.now()), isDead(leader, limit), false)) {
      // For a process that was started during the check.
      signalGroup(leader, 'SIGKILL');
      return true;
    }
    const leftMs = limit - performance.now();
    if (leftMs <= 0) return false;
    await pause(Math.min(checkMs, leftMs));
  }
  return true;
}

/** Returns whether the group exists. */
function signalGroup(leader: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-leader, signal);
  } catch {
    return false;
  }
}

/**
 * Whether only zombies are left of a group. Process 1 must collect orphaned zombies, and in a container it often does not.
 * The scan stops at `deadlineMs`, so that it doesn't delay the exit of the agent.
 */
async function isDead(group: number, deadlineMs: number): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  try {
    const entries = await readdir('/proc');
    // If /proc is not mounted, an empty list says nothing about the group.
    if (!entries.includes(String(process.pid))) return false;
    for (const entry of entries) {
      if (performance.now() > deadlineMs) return false;
      if (/^\d+$/.test(entry) && (await isAliveIn(group, entry))) return false;
    }
    return true;
  } catch {
    return false;
  }
}

async function isAliveIn(group: number, pid: string): Promise<boolean> {
  try {
    const stat = await readFile(`/proc/${pid}/stat`, 'latin1');
    // The name is in brackets and may hold any character. After it come state, parent and group.
    const [state, , itsGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(itsGroup) === group && state !== 'Z' && state !== 'X';
  } catch {
    return false;
  }
}
