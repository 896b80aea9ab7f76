import type { HttpHost } from '@tserf/agent/http';
import type { SerfMember } from '@tserf/core';
import type { Detail } from '../../api/schemas.js';
import { questions } from './questions.js';
import { askNode } from './survey.js';

/** Asks any node for its checks and handlers, and for its log if `withLog`. */
export async function nodeDetail(
  host: HttpHost,
  { name, status }: SerfMember,
  withLog: boolean,
): Promise<Detail> {
  const nothing = (missing: string) => ({ missing, checks: [], handlers: [], log: [] });
  if (status === 'failed' || status === 'left') return nothing(`${name} has ${status}`);
  const readLog = () =>
    name === host.local.name ? host.recentLog() : askNode(host, questions.log, name);
  const [checks, handlers, log = []] = await Promise.all([
    askNode(host, questions.checks, name),
    askNode(host, questions.handlers, name),
    withLog ? readLog() : [],
  ]);
  if (handlers === undefined)
    return nothing(`${name} does not answer, or is not an agent of tserf`);
  return { checks: checks ?? [], handlers, log };
}
