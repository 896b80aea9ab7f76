/**
 * The dashboard as an app for an agent's HTTP listener.
 *
 * @experimental
 * @module
 */

import type { HttpApp, HttpHost } from '@tserf/agent/http';
import type { Api } from './routes/api.js';
import { Recorder } from './timeline/recorder.js';

/** No event announces a warning, so the timeline reads them from the status this often. */
const warningsMs = 5_000;

/**
 * Starts the dashboard as an app on an agent's HTTP listener. It serves the page at `/` and the API
 * under `/api/`. Timeline recording starts immediately, and everything else is loaded on first use.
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
  const recorder = new Recorder(host.dataDir, host.local, host);
  host.subscribe((event) => recorder.record(event));
  const recordWarnings = async () => recorder.recordWarnings((await host.status()).nodes);
  void host.supervise('recording warnings', recordWarnings, { wait: warningsMs, waitsFirst: true });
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
      await recorder.stop();
    },
  };
}
