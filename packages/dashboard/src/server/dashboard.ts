/**
 * The dashboard as an app for an agent's HTTP listener.
 *
 * @experimental
 * @module
 */

import type { HttpApp, HttpHost } from '@tserf/agent/http';
import type { Api } from './routes/api.js';

/** An agent without an inventory notices its own warnings only when the status is read. */
const warningsMs = 5_000;

/**
 * Starts the dashboard as an app on an agent's HTTP listener. It serves the page at `/` and the API
 * under `/api/`. It adds events and queries to the agent's timeline, and loads everything else on first use.
 *
 * @example
 * ```ts
 * const agent = await startAgent(
 *   { node: 'web-1', httpAddr: '127.0.0.1:7380' },
 *   { httpApp: startDashboard },
 * );
 * ```
 */
export function startDashboard(host: HttpHost): HttpApp {
  const { recorder } = host;
  host.subscribe((event) => {
    if (!('members' in event)) recorder.record(event);
  });
  void host.supervise('recording warnings', async () => void (await host.status()), {
    wait: warningsMs,
    waitsFirst: true,
  });
  let api: Promise<Api> | undefined;
  return {
    async servePublic(exchange) {
      const { servePageFile } = await import('./page-files.js');
      return servePageFile(exchange);
    },
    async serve(exchange, client) {
      api ??= import('./routes/api.js').then(({ Api }) => new Api(host, recorder));
      await (await api).handle(exchange, client);
    },
    async stop() {
      (await api)?.stop();
    },
  };
}
