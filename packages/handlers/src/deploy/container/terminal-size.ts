import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { after, type Timer } from '@tserf/agent/experimental';
import type { Terminal, TerminalSize } from '../app/console.js';

/** Docker refuses to resize a container that has not started yet. */
const retry = { delayMs: 20, limit: 3_000 };

/**
 * Keeps a container's terminal at the operator's size, until the returned function is called. The
 * `docker` CLI has no command for that, so this uses its connection to the Engine's API.
 */
export async function followSize(container: string, terminal: Terminal): Promise<() => void> {
  const api = spawn('docker', ['system', 'dial-stdio'], { stdio: ['pipe', 'pipe', 'ignore'] });
  await once(api, 'spawn');
  let wanted: TerminalSize;
  let inFlight: TerminalSize | undefined;
  let failures = 0;
  let timer: Timer | undefined;
  const send = () => {
    inFlight = wanted;
    const path = `/containers/${container}/resize?h=${wanted.rows}&w=${wanted.columns}`;
    api.stdin.write(`POST ${path} HTTP/1.1\r\nHost: docker\r\nContent-Length: 0\r\n\r\n`);
  };
  const stop = () => {
    timer?.cancel();
    api.kill('SIGKILL');
  };
  // The command is still usable at the wrong size.
  api.stdin.on('error', stop);
  createInterface(api.stdout).on('line', (line) => {
    const status = /HTTP\/1\.\d (\d{3}) /.exec(line)?.[1];
    if (status === undefined) return;
    failures = status === '200' ? 0 : failures + 1;
    if (failures > retry.limit || (failures === 0 && inFlight === wanted)) inFlight = undefined;
    else timer = after(retry.delayMs, send);
  });
  terminal.watchSize((size) => {
    wanted = size;
    if (inFlight === undefined) send();
  });
  return stop;
}
