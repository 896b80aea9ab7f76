import { handlerSummariesQuery, logQuery, servicesQuery } from '@tserf/agent/experimental';
import type { HttpHost } from '@tserf/agent/http';
import type { SerfMember } from '@tserf/core';
import type { Detail } from '../../api/schemas.js';
import { askNode } from './survey.js';

/** Queries any node for its health checks and handlers, and for its log if `withLog` is set. */
export async function nodeDetail(
  host: HttpHost,
  { name, status }: SerfMember,
  withLog: boolean,
): Promise<Detail> {
  if (status === 'failed' || status === 'left') return emptyDetail(`${name} has ${status}`);
  const readLog = () =>
    name === host.local.name ? host.recentLog() : askNode(host, logQuery, {}, name);
  const [checks = [], handlers, log = []] = await Promise.all([
    askNode(host, servicesQuery, {}, name),
    askNode(host, handlerSummariesQuery, {}, name),
    withLog ? readLog() : [],
  ]);
  if (handlers === undefined)
    return emptyDetail(`${name} is not responding or is not a tserf agent`);
  return { checks, handlers, log };
}

function emptyDetail(missing: string): Detail {
  return { missing, checks: [], handlers: [], log: [] };
}
