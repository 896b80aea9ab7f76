import { spawnSync } from 'node:child_process';

/**
 * Sends SIGTERM to this process when npm exits. npm runs scripts through a shell, and neither
 * forwards every signal.
 */
export function exitWithNpm() {
  const shell = process.ppid;
  const npm = Number(spawnSync('ps', ['-o', 'ppid=', '-p', String(shell)]).stdout);
  const hasExited = (pid) => {
    try {
      return !process.kill(pid, 0);
    } catch (error) {
      return error.code === 'ESRCH';
    }
  };
  const timer = setInterval(() => {
    if (process.ppid === shell && !(npm > 1 && hasExited(npm))) return;
    clearInterval(timer);
    process.kill(process.pid, 'SIGTERM');
  }, 1_000).unref();
}
