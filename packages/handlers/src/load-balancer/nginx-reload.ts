import { readdir, readFile } from 'node:fs/promises';
import { pause } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { sharedRead } from '../shared/shared-read.js';
import { isRunning } from './is-running.js';

const reloadLimitMs = 10_000;
const pollMs = 50;
const masterTitle = 'nginx: master';

const titleOfMaster = sharedRead(async (pidFile: string) =>
  visibleText(`/proc/${Number(await visibleText(pidFile))}/cmdline`),
);

/**
 * Returns a function that waits until nginx has replaced its workers. `nginx -s reload` only sends a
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
  if (!title.startsWith(masterTitle)) return async () => {};
  const before = new Set(await readdir('/proc'));
  const oldWorkers = await childrenOf(await masterPid());
  return async (signal) => {
    const untilMs = performance.now() + reloadLimitMs;
    do {
      const started = (await readdir('/proc')).filter((pid) => !before.has(pid));
      // The command may have restarted nginx, so the master's ID is read again.
      const hasNewWorker = (await Promise.all(started.map(parentOf))).includes(await masterPid());
      if (hasNewWorker && !(await Promise.all(oldWorkers.map(takesRequests))).includes(true))
        return;
      await pause(pollMs, signal);
      signal.throwIfAborted();
    } while (performance.now() < untilMs);
    throw new TserfError(
      'FAILED',
      "nginx has not reloaded, and keeps its old servers (see nginx's error log)",
    );
  };
}

/** Says why `expectNginxReload` would not notice a reload that nginx ignores, if it wouldn't. */
export async function whyReloadIsUnseen(pidFile: string | undefined): Promise<string | undefined> {
  if (pidFile === undefined) return "its reloads cannot be confirmed without the 'pid' option";
  const title = await titleOfMaster(pidFile);
  if (title.startsWith(masterTitle)) return undefined;
  return "its reloads cannot be confirmed, because /proc doesn't show nginx";
}

/** An old worker goes on for a moment after the new ones have started, and then changes its title. */
async function takesRequests(pid: string): Promise<boolean> {
  return /^nginx: worker process(?! is)/.test(await visibleText(`/proc/${pid}/cmdline`));
}

async function childrenOf(pid: number): Promise<readonly string[]> {
  return (await visibleText(`/proc/${pid}/task/${pid}/children`)).match(/\d+/g) ?? [];
}

async function parentOf(pid: string): Promise<number | undefined> {
  const [, parent] = /^PPid:\s*([1-9]\d*)/m.exec(await visibleText(`/proc/${pid}/status`)) ?? [];
  return parent === undefined ? undefined : Number(parent);
}

/** Empty if the process has exited, or is hidden from this user. */
function visibleText(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '');
}
