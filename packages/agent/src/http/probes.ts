import type { IncomingMessage, ServerResponse } from 'node:http';

/** The state of the agent that `/healthz` and `/readyz` report. */
export interface ProbeTarget {
  readonly leaving: AbortSignal;
  isReady(): Promise<boolean>;
}

/**
 * Serves `/healthz` and `/readyz`, and resolves to false for any other path. Probes are
 * unauthenticated, so the responses reveal no names or addresses.
 */
export async function serveProbe(
  target: ProbeTarget,
  { method, url = '' }: IncomingMessage,
  response: ServerResponse,
): Promise<boolean> {
  const [path] = url.split('?');
  if (path !== '/healthz' && path !== '/readyz') return false;
  if (method !== 'GET' && method !== 'HEAD') sendText(response, 405, 'use GET');
  else if (target.leaving.aborted) sendText(response, 503, 'leaving the cluster');
  else if (path === '/healthz' || (await target.isReady())) sendText(response, 200, 'ok');
  else sendText(response, 503, "not connected to any other member yet: see the agent's log");
  return true;
}

export function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, {
    'content-type': 'text/plain; charset=utf-8',
    'cache-control': 'no-store',
    connection: 'close',
  });
  response.end(`${text}\n`);
}
