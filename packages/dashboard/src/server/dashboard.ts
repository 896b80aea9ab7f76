import type { HttpApp, HttpHost } from '@tserf/agent/http';
import type { Api } from './routes/api.js';
import { Recorder } from './timeline/recorder.js';

/**
 * The dashboard as an app for an agent's HTTP listener: the page at `/`, and the API below `/api/`. It records the timeline from the
 * start. Everything else is loaded by the first request that needs it.
 *
 * @example
 * const agent = await startAgent({ node: 'web-1', httpAddr: '127.0.0.1:7380' }, { httpApp: startDashboard });
 */
export function startDashboard(host: HttpHost): HttpApp {
  const recorder = new Recorder(host.dataDir, host.local, host.log);
  host.subscribe((event) => recorder.take(event));
  let api: Promise<Api> | undefined;
  return {
    async servePublic(exchange) {
      const { servePageFile } = await import('./page-files.js');
      return servePageFile(exchange);
    },
    async serve(exchange, client) {
      api ??= import('./routes/api.js').then(({ Api }) => new Api(host, recorder));
      await (await api).answer(exchange, client);
    },
    async stop() {
      (await api)?.stop();
      await recorder.stop();
    },
  };
}
