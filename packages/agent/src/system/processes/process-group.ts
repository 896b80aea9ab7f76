import { readdir, readFile } from 'node:fs/promises';
import { pause, within } from '@tserf/core/internal';

/** Delay before first checking whether a group has exited. It doubles after each check. */
const firstCheckMs = 10;

/** Only a process that is stuck in a system call survives SIGKILL for longer than this. */
const killLimitMs = 1_000;

/**
 * Terminates a process group with SIGTERM, followed by SIGKILL after `graceMs`. Resolves once the
 * group has exited, or SIGKILL has had no effect. For Windows, see `killTree`.
 */
export async function terminateGroup(leader: number, graceMs: number): Promise<void> {
  signalGroup(leader, 'SIGTERM');
  if (await hasExitedWithin(leader, graceMs)) return;
  signalGroup(leader, 'SIGKILL');
  await hasExitedWithin(leader, killLimitMs);
}

async function hasExitedWithin(leader: number, limitMs: number): Promise<boolean> {
  const limit = performance.now() + limitMs;
  for (let checkMs = firstCheckMs; signalGroup(leader, 0); checkMs *= 2) {
    // Limit the time spent on the scan, because scanning all processes can take a minute on a busy
    // machine.
    if (await within(Math.max(0, limit - performance.now()), isDead(leader, limit), false)) {
      // Kill any process that was spawned during the scan.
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
 * Whether a group contains only zombies. PID 1 is supposed to reap orphans, but in a container it
 * often doesn't. The scan stops at `deadlineMs` so that it doesn't delay the agent's exit.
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
    // The name is in parentheses and may contain any character. It is followed by the state, parent
    // and group.
    const [state, , itsGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(itsGroup) === group && state !== 'Z' && state !== 'X';
  } catch {
    return false;
  }
}
