import { readdir, readFile } from 'node:fs/promises';
import { pause, TserfError } from '@tserf/agent/plugin';
import { isRunning } from './is-running.js';

const reloadLimitMs = 10_000;
const pollMs = 50;

/**
 * Returns a function that waits until nginx has started a new worker. `nginx -s reload` only sends a
 * signal, and nginx keeps its old configuration if it can't apply the new one, for example because a
 * port is taken. Where `/proc` doesn't show the master process, there is nothing to wait for.
 */
export async function expectNginxReload(
  pidFile: string,
  warn: (text: string) => void,
): Promise<(signal: AbortSignal) => Promise<void>> {
  const masterPid = async () => Number(await visibleText(pidFile));
  const title = await visibleText(`/proc/${await masterPid()}/cmdline`);
  if (title === '' && isRunning(await masterPid()))
    warn(
      'nginx: cannot confirm the reload, because /proc hides nginx (see ProtectProc in the unit)',
    );
  if (!title.startsWith('nginx: master')) return async () => {};
  const before = new Set(await readdir('/proc'));
  return async (signal) => {
    const untilMs = performance.now() + reloadLimitMs;
    do {
      const started = (await readdir('/proc')).filter((pid) => !before.has(pid));
      // The command may have restarted nginx, so the master's ID is read again.
      if ((await Promise.all(started.map(parentOf))).includes(await masterPid())) return;
      await pause(pollMs, signal);
      signal.throwIfAborted();
    } while (performance.now() < untilMs);
    throw new TserfError(
      'FAILED',
      "nginx has not reloaded, and keeps its old servers (see nginx's error log)",
    );
  };
}

async function parentOf(pid: string): Promise<number | undefined> {
  const [, parent] = /^PPid:\s*([1-9]\d*)/m.exec(await visibleText(`/proc/${pid}/status`)) ?? [];
  return parent === undefined ? undefined : Number(parent);
}

/** Empty if the process has exited, or is hidden from this user. */
function visibleText(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}
