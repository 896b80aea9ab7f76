import { errorCode } from '@tserf/agent/experimental';

/** Whether a process exists, whichever user it belongs to. */
export function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return errorCode(error) === 'EPERM';
  }
}
