import type { IncomingMessage, ServerResponse } from 'node:http';
import { errorText } from '@tserf/core/internal';
import { Budget } from '../auth/budget.js';
import type { Recorder } from '../history/recorder.js';
import type { Agent } from '../node/agent.js';
import { Api } from './api/api.js';
import type { Connections } from './connections.js';
import { closing, HttpError, sendJson } from './exchange.js';
import { demand, hasLocalHost, refuseOtherSites, rightsOf, securityHeaders } from './guard.js';
import { pageFiles, sendPageFile } from './page-files.js';

/** A client that stops reading an answer loses its connection after this time. */
const readingMs = 30_000;

/** Checks each request, and passes it on by its path. */
export class Site {
  readonly #agent: Agent;
  readonly #connections: Connections;
  readonly #budget = new Budget();
  readonly #isOnLoopback: boolean;
  readonly #api: Api;

  constructor(agent: Agent, recorder: Recorder, connections: Connections, isOnLoopback: boolean) {
    this.#agent = agent;
    this.#api = new Api(agent, recorder, this.#budget);
    this.#connections = connections;
    this.#isOnLoopback = isOnLoopback;
  }

  /** Never rejects. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries({ ...securityHeaders, connection: 'close' }))
      response.setHeader(name, value);
    try {
      await this.#route(request, response);
    } catch (error) {
      if (response.headersSent) return void response.destroy();
      const status = error instanceof HttpError ? error.status : 503;
      if (status === 401) response.setHeader('www-authenticate', 'Bearer');
      sendJson(response, { error: errorText(error) }, status);
    }
    response.setTimeout(readingMs);
  }

  stop(): void {
    this.#api.stop();
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const agent = this.#agent;
    const { headers, method, url = '' } = request;
    const isLocal = this.#isOnLoopback && hasLocalHost(headers);
    if (!isLocal && agent.config.tokens.length === 0 && agent.config.rpcAuth === '')
      throw new HttpError(403, 'this agent has no tokens: use the address 127.0.0.1 or localhost');
    const [path = ''] = url.split('?');
    const isApi = path.startsWith('/api/');
    if (!isApi && method !== 'GET' && method !== 'HEAD') throw new HttpError(405, 'use GET');
    const file = pageFiles.get(path);
    if (file !== undefined) return sendPageFile(file, request, response);

    refuseOtherSites(headers);
    const rights = rightsOf(agent.access, headers, isLocal);
    this.#connections.assign(request.socket, rights.holder);
    // Most requests make other members work.
    const isReading = rights.isReadOnly || (method !== 'POST' && !rights.may('all'));
    if (isReading && path !== '/healthz')
      await this.#budget.clusterWide(rights.holder, closing(response));
    if (isApi) return this.#api.answer(path, request, response, rights);
    demand(rights, 'read');
    if (path === '/healthz') return sendHealth(agent, response);
    if (path === '/metrics') return sendMetrics(agent, response);
    throw new HttpError(404, 'no such page: try /, /metrics, /healthz or /api/openapi.json');
  }
}

function sendHealth({ local, leaving }: Agent, response: ServerResponse): void {
  response.writeHead(leaving.aborted ? 503 : 200, { 'content-type': 'text/plain; charset=utf-8' });
  response.end(leaving.aborted ? `${local.name} is leaving the cluster\n` : 'ok\n');
}

async function sendMetrics(agent: Agent, response: ServerResponse): Promise<void> {
  const text = await (await import('./prometheus.js')).metricsText(agent);
  response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' });
  response.end(text);
}
