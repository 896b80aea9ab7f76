import type { IncomingMessage, ServerResponse } from 'node:http';
import { errorText } from '@tserf/core/internal';
import { queryAction } from '../auth/actions.js';
import { TokenBudget } from '../auth/budget.js';
import type { Permissions } from '../auth/permissions.js';
import { detailsPermission } from '../auth/redaction.js';
import type { Agent } from '../node/agent.js';
import type { HttpApp, HttpClient } from './app.js';
import type { Connections } from './connections.js';
import { closeSignal, HttpStatusError, sendJson, statusOf } from './exchange.js';
import { demand, hasLocalHost, permissionsOf, refuseOtherSites, securityHeaders } from './guard.js';
import { type ProbeTarget, serveProbe } from './probes.js';

/** A client that stops reading a response is disconnected after this time. */
const readTimeoutMs = 30_000;

interface SiteParts {
  readonly agent: Agent;
  readonly app: HttpApp | undefined;
  readonly probes: ProbeTarget;
  readonly connections: Connections;
  readonly isOnLoopback: boolean;
}

/** Guards and authenticates each request, and routes it by its path. */
export class Site {
  readonly #parts: SiteParts;
  readonly #budget = new TokenBudget();

  constructor(parts: SiteParts) {
    this.#parts = parts;
  }

  /** Handles a request. Never rejects. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    for (const [name, value] of Object.entries({ ...securityHeaders, connection: 'close' }))
      response.setHeader(name, value);
    try {
      await this.#route(request, response);
    } catch (error) {
      if (response.headersSent) return void response.destroy();
      const status = statusOf(error);
      if (status === 401) response.setHeader('www-authenticate', 'Bearer');
      sendJson(response, { error: errorText(error) }, status);
    }
    response.setTimeout(readTimeoutMs);
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { agent, app, probes, connections, isOnLoopback } = this.#parts;
    if (await serveProbe(probes, request, response)) return;
    const { headers, method, url = '' } = request;
    const isLocal = isOnLoopback && hasLocalHost(headers);
    if (!isLocal && agent.config.tokens.length === 0 && agent.config.rpcAuth === '')
      throw new HttpStatusError(
        403,
        'this agent has no tokens configured, so it only accepts requests for 127.0.0.1 or localhost',
      );
    const [path = ''] = url.split('?');
    const exchange = { path, request, response };
    const isMetrics = path === '/metrics';
    const isGet = method === 'GET' || method === 'HEAD';
    if (isMetrics && !isGet) throw new HttpStatusError(405, 'use GET');
    if (!isMetrics && isGet && (await app?.servePublic?.(exchange))) return;

    refuseOtherSites(headers);
    const permissions = permissionsOf(agent.access, headers, isLocal);
    connections.assign(request.socket, permissions.holder);
    // Apply the cluster-wide rate limit, because most requests cause work on other members.
    const isRateLimited =
      permissions.isReadOnly || (method !== 'POST' && !permissions.allows('all'));
    if (isRateLimited) await this.#budget.clusterWide(permissions.holder, closeSignal(response));
    if (app && !isMetrics) return app.serve(exchange, this.#clientOf(permissions, response));
    demand(permissions, 'read');
    if (!isMetrics)
      throw new HttpStatusError(404, 'no such page: try /metrics, /healthz or /readyz');
    await sendMetrics(agent, permissions, response);
  }

  #clientOf(permissions: Permissions, response: ServerResponse): HttpClient {
    return {
      name: permissions.name,
      hasPermission: (permission) => permissions.allows(permission),
      hasPermissionForAnyName: (permission) => permissions.allowsSome(permission),
      denial: (permission) => permissions.refusal(permission),
      requirePermission: (permission) => demand(permissions, permission),
      requireQueryPermission: (name, options) =>
        demand(permissions, queryAction(name, undefined, options)),
      withinBudget: (work) => this.#budget.local(permissions.holder, closeSignal(response), work),
    };
  }
}

async function sendMetrics(
  agent: Agent,
  permissions: Permissions,
  response: ServerResponse,
): Promise<void> {
  const { metricsText } = await import('./prometheus.js');
  const text = await metricsText(agent, { isRedacted: !permissions.allows(detailsPermission) });
  response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' });
  response.end(text);
}
